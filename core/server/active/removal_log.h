// SPDX-License-Identifier: Apache-2.0
// Reports the ISR removals that the controller decides itself.
#ifndef KRAFT_SERVER_REMOVAL_LOG_H
#define KRAFT_SERVER_REMOVAL_LOG_H

#include "core/server/active/controller_node.h"

// Logs one line for each broker and reason, counts the removals, and notes the last one in the broker's
// session. Call it while the node's latest image is still the one before `records`.
void controller_node_log_removals(struct controller_node *cn, const struct image *after,
                                  const struct controller_op *op, const struct record_list *records);

#endif
