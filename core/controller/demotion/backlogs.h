// SPDX-License-Identifier: Apache-2.0
// Adds up what the leaders say of each broker's backlog, and tells what the death of another broker would
// cost.
#ifndef KRAFT_CONTROLLER_DEMOTION_BACKLOGS_H
#define KRAFT_CONTROLLER_DEMOTION_BACKLOGS_H

#include "core/controller/demotion/outliers.h"

// Once a second. Sets the `backlog` of each broker's pace. The brokers are sorted by id.
void backlogs_add_up(const struct paced_broker *brokers, int32_t count, struct arena *arena);
// Whether writes would stop for longer than Kafka's rules let a follower lag.
bool backlog_is_critical(const struct broker_backlog *b);
// The same of all that it lacks, also where writes would go on with fewer copies.
bool backlog_is_long(const struct broker_backlog *b);
// Whether the broker would copy all that it lacks in under a second, and would have for a few seconds.
bool backlog_is_caught_up(const struct broker_backlog *b);

#endif
