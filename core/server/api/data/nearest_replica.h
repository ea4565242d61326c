// SPDX-License-Identifier: Apache-2.0
// Chooses the replica in a consumer's own rack (KIP-392).
#ifndef KRAFT_SERVER_NEAREST_REPLICA_H
#define KRAFT_SERVER_NEAREST_REPLICA_H

#include "core/server/partition/partition.h"
#include "core/server/request/request.h"

// Whether this broker may redirect a consumer in `rack`: the selector is on and the rack is not its own.
bool nearest_replica_applies(const struct broker *b, struct slice rack);
// The most caught-up in-sync follower in `rack` that has `offset`. -1 if there is none or if this broker is
// not the leader: followers never redirect, or consumers would bounce between them.
broker_id nearest_replica(const struct request *rq, struct partition *p, struct slice rack,
                          log_offset offset);

#endif
