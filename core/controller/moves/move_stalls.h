// SPDX-License-Identifier: Apache-2.0
// Finds the moves whose copies do not gain on their leaders, whoever began them, from the load reports.
#ifndef KRAFT_CONTROLLER_MOVES_MOVE_STALLS_H
#define KRAFT_CONTROLLER_MOVES_MOVE_STALLS_H

#include "core/controller/broker_load.h"

// Compares a broker's new report with the one before, which may be NULL. Reports come every `interval_ms`.
void move_stalls_review(const struct controller *c, broker_id id, struct broker_load *load,
                        const struct broker_load *before, int64_t interval_ms);
// Whether a copy of this partition, to a running broker, has not gained for several reports.
bool move_is_stalled(const struct controller *c, struct uuid topic, partition_id index);

#endif
