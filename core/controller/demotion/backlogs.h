// SPDX-License-Identifier: Apache-2.0
// Adds up what the leaders say of each broker's backlog, and tells what the death of another broker would
// cost.
#ifndef KRAFT_CONTROLLER_DEMOTION_BACKLOGS_H
#define KRAFT_CONTROLLER_DEMOTION_BACKLOGS_H

#include "core/controller/controller.h"
#include "core/controller/demotion/outliers.h"

// Once a second. Sets the `backlog` of each broker's broker_latency. The brokers are sorted by id.
void backlogs_add_up(struct controller *c, const struct measured_broker *brokers, int32_t count);
// Whether writes would stop for longer than Kafka's rules let a follower lag.
bool backlog_is_critical(const struct broker_backlog *b);
// Whether the broker needs longer than that for all that it lacks, or copies nothing.
bool backlog_is_long(const struct broker_backlog *b);
// Whether the broker would copy all that it lacks in under a second, and would have for a few seconds.
bool backlog_is_caught_up(const struct broker_backlog *b);

#endif
