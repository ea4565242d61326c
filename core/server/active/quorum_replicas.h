// SPDX-License-Identifier: Apache-2.0
// The voters and observers of the metadata log, as the active controller knows them.
#ifndef KRAFT_SERVER_QUORUM_REPLICAS_H
#define KRAFT_SERVER_QUORUM_REPLICAS_H

#include "core/protocol/gen/describe_quorum_response.h"
#include "core/server/active/controller_node.h"

// Fills the two lists of `out`, which must be empty.
void quorum_list_replicas(struct controller_node *cn, const struct quorum_description *d, struct arena *arena,
                          struct kp_describe_quorum_response_partition_data *out);

#endif
