// SPDX-License-Identifier: Apache-2.0
// One change to the move plan: what the runner's steps and the operator's requests share.
#ifndef KRAFT_CONTROLLER_PLAN_RUNNER_H
#define KRAFT_CONTROLLER_PLAN_RUNNER_H

#include "core/controller/plan_throttle.h"

#define PLAN_SCAN_MOVES 2048 // pending moves looked at in one operation, to keep it short

struct plan_change {
    struct controller *c;          // context
    struct record_list *records;   // of the operation
    struct plan plan;              // as it will be stored
    struct throttle_edit throttle; // config changes
};

void plan_change_begin(struct plan_change *change, struct controller *c, struct record_list *records);
// Ends a plan that has no move left, lifts the throttle of one that has ended, and stores the status.
void plan_change_end(struct plan_change *change);
// Counts a move that leaves the plan.
void plan_change_count(struct plan_change *change, const struct plan_move *m, bool done);
// Takes a running move out of the plan. If it has not completed, the partition returns to its old replicas.
void plan_change_retire(struct plan_change *change, const struct plan_move *m);
// Takes the moves that `chosen` picks out of the active plan. A plan that is left without moves is cancelled.
void plan_change_withdraw(struct plan_change *change,
                          bool (*chosen)(void *data, const struct plan_move *m, bool running), void *data);

// Why a move cannot start or finish now; NULL if nothing is in its way.
const char *plan_move_obstacle(struct controller *c, const struct plan_move *m,
                               const struct image_partition *p);

#endif
