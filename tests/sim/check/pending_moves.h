// SPDX-License-Identifier: Apache-2.0
// The pending moves of the controller's move plan, for checkers: its header also has a `struct plan`.
#ifndef KRAFT_SIM_PENDING_MOVES_H
#define KRAFT_SIM_PENDING_MOVES_H

#include "core/base/broker_list.h"
#include "core/metadata/image.h"

struct pending_move {
    struct uuid topic;
    partition_id index;
    struct broker_list from, to;
};

struct pending_move *pending_moves(const struct image *img, struct arena *arena, int32_t *count);
bool move_plan_runs(const struct image *img);

#endif
