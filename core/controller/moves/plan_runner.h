// SPDX-License-Identifier: Apache-2.0
// One change to the move plan: what the runner's steps and the operator's requests share.
#ifndef KRAFT_CONTROLLER_MOVES_PLAN_RUNNER_H
#define KRAFT_CONTROLLER_MOVES_PLAN_RUNNER_H

#include "core/controller/moves/plan_throttle.h"

#define PLAN_SCAN_MOVES 2048 // pending moves looked at in one operation, to keep it short

struct plan_change {
    struct controller *c;        // context
    struct record_list *records; // of the operation
    struct plan plan;            // as it will be stored
    struct config_edit throttle; // config changes, and those of intent
};

void plan_change_begin(struct plan_change *change, struct controller *c, struct record_list *records);
// Ends a plan that has no move left, lifts the throttle of one that has ended, and stores the status.
void plan_change_end(struct plan_change *change);
// Adds moves of one goal to the active plan, or begins a plan with them. False: they are too many.
bool plan_change_add(struct plan_change *change, struct slice goal, struct slice note,
                     struct plan_moves moves);
// Sets the two rates of the plan, for its running moves too.
void plan_change_throttle(struct plan_change *change, int64_t throttle, int64_t own_throttle);
// Counts a move that leaves the plan.
void plan_change_count(struct plan_change *change, const struct plan_move *m, bool done);
// Takes a running move out of the plan. If it has not completed, the partition returns to its old replicas.
void plan_change_retire(struct plan_change *change, const struct plan_move *m);
// Takes the moves that `chosen` picks out of the active plan. Returns how many.
int64_t plan_change_withdraw(struct plan_change *change,
                             bool (*chosen)(void *data, const struct plan_move *m, bool running), void *data);
// Marks a plan that is left without moves as cancelled instead of done.
void plan_change_cancel_if_empty(struct plan_change *change);
// Gives operators' moves and reassignments that head for `from` of one of these the target `to`.
void plan_change_retarget(struct plan_change *change, struct plan_moves targets);
// An operator's move has a new target. The status says so if they had named the old one.
void plan_change_report_diversion(struct plan_change *change, const struct plan_move *m);

// Whether the partition, which may be NULL, has these replicas or is being reassigned to them.
bool plan_heads_for(struct controller *c, const struct image_partition *p, struct broker_list replicas);
// Whether a running move has neither completed nor been overtaken.
bool plan_move_is_under_way(struct controller *c, const struct plan_move *m, const struct image_partition *p);
// Whether the partition refuses writes, or is down to one copy.
bool plan_is_at_risk(const struct controller *c, const struct image_topic *t,
                     const struct image_partition *p);
// Why a move cannot start or finish now; NULL if nothing is in its way.
const char *plan_move_obstacle(struct controller *c, const struct plan_move *m,
                               const struct image_partition *p);
// The bytes of one replica as last reported, or else as planned.
int64_t plan_move_size(const struct controller *c, const struct plan_move *m);

#endif
