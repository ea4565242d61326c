// SPDX-License-Identifier: Apache-2.0
// Says why a group does not settle: whom it refuses, and whom it waits for. Private to core/group.
#ifndef KRAFT_GROUP_UNSETTLED_H
#define KRAFT_GROUP_UNSETTLED_H

#include "core/group/classic.h"
#include "core/group/consumer.h"

// Refuses a join that has no protocol in common with the members, whose protocol type is `type`.
int16_t unsettled_refuse_protocols(const struct roster *r, struct slice type, struct shard_call *call,
                                   const struct kp_join_group_request *in);

// Call these when a rebalance takes a step. If no other follows soon, the log names the members that it
// awaits.
void unsettled_watch_classic(struct classic_group *c);
void unsettled_watch_consumer(struct consumer_group *c);

#endif
