// SPDX-License-Identifier: Apache-2.0
// The pending moves of the controller's move plan, for checkers: its header also has a `struct plan`.
#ifndef KRAFT_SIM_PENDING_MOVES_H
#define KRAFT_SIM_PENDING_MOVES_H

#include "core/base/broker_list.h"
#include "core/controller/autopilot/autopilot_state.h"

struct pending_move {
    struct uuid topic;
    partition_id index;
    struct broker_list from, to;
    enum autopilot_goal goal;
    broker_id renewed; // on another disk of its own; -1 none
};

struct pending_move *pending_moves(const struct image *img, struct arena *arena, int32_t *count);
// Whether the autopilot has a pending or running move of that partition.
bool autopilot_moves_partition(const struct image *img, const struct pending_move *m, struct arena *arena);
bool move_plan_runs(const struct image *img);
bool broker_was_emptied(const struct image *img,
                        broker_id id); // by an operator's moves, so it gets no replicas

#endif
