// SPDX-License-Identifier: Apache-2.0
// What the commands that move replicas share: computing a plan, submitting it, and following its progress.
//
// Functions that return an int give ADMIN_OK, or an exit code after printing the error.
#ifndef KRAFT_TOOLS_ADMIN_MOVES_H
#define KRAFT_TOOLS_ADMIN_MOVES_H

#include "core/controller/moves/controller_moves.h"
#include "core/planner/planner.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/describe_move_plan_response.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/bulk.h"

// clang-format off
#define MOVE_OPTIONS \
    ADMIN_WAIT_OPTION("for the moves, which go on if you interrupt", "no limit"), \
    {"throttle", "RATE", "bytes per second copied from or to each broker, such as 50MB (default: 0, no limit)"}, \
    {"concurrency", "N", "partitions copied at a time from or to each broker (default: 8)"}
// clang-format on

#define MOVES_PLAN_ATTEMPTS 5 // a plan is computed again if the cluster changed meanwhile

// One of several topics whose factor changes. moves_plan fills in all but the name.
struct move_topic {
    struct slice name;
    struct uuid id;
    int32_t moves; // its partitions that have to move
};

struct move_goal {
    const char *name;          // shown in the status; identifies a repeated command
    enum planner_scope scope;  // how much may be copied
    struct broker_list drain;  // brokers to empty
    const char *topic;         // whose factor changes or whose partition moves; NULL: plan for all topics
    struct move_topic *topics; // in place of `topic`, for a factor
    int32_t topics_count;
    int32_t factor;            // its new replication factor
    partition_id partition;    // the one that moves, if there is a target
    struct broker_list target; // its new replicas; empty: the planner chooses
    bool allow_fewer_racks;    // partitions may span fewer racks afterwards
    bool dry_run;              // only show the plan
    bool keeps_last_copy;      // of records for an undo, so the drain does not advise its removal
    bool min_isr_ordered;      // the caller warns of paused writes, with min_isr_order.h
};

// moves_plan.c: computes the moves into `request` and describes them in `report`. If only some are
// feasible, it says why and sets `request->partial`. A plan that lacks room is refused.
int moves_plan(struct admin *a, const struct move_goal *goal, struct kp_alter_move_plan_request *request,
               json_t *report);
// Plans a drain or a rebalance on a measured inventory, and neither prints nor sends anything. The brokers
// and partitions of the result are in the inventory's order. NULL: the command would be refused without a
// plan.
const struct planner_input *moves_try(struct admin *a, const struct inventory *inv,
                                      const struct move_goal *goal);
// Whether moves_plan would find a complete plan that fits the disks. It prints and changes nothing.
bool moves_can_plan(struct admin *a, const struct move_goal *goal);
void moves_print_plan(json_t *report, bool with_moves);

// moves.c: fills a request with the action and with --throttle and --concurrency.
int moves_request(struct admin *a, enum move_plan_action action, struct kp_alter_move_plan_request *out);
int moves_send(struct admin *a, const struct kp_alter_move_plan_request *request, bool *changed);
bool moves_are_autopilots(const struct kp_describe_move_plan_response *plan);
// Plans, submits, waits if --wait is given, and prints the outcome.
int moves_run(struct admin *a, const struct move_goal *goal);
// The same for a replication factor.
int moves_set_factor(struct admin *a, const char *topic, int32_t factor, bool min_isr_ordered);
bool moves_can_set_factor(struct admin *a, const char *topic, int32_t factor); // moves_can_plan for that

// moves_factors.c: computes the moves of all these topics. The caller orders min.insync.replicas.
int moves_plan_factor(struct admin *a, int32_t factor, struct move_topic *topics, int32_t count,
                      struct kp_alter_move_plan_request *request);
// Both are like bulk_send with `stops`, for changes that are named after their topics. `what` is the factor,
// as an int32_t. They validate nothing. The first plans and starts the moves. The second names the factor
// that a topic has already, so that it no longer follows the cluster.
struct admin_result moves_send_factors(struct admin *a, const struct bulk *b);
struct admin_result moves_send_present_factors(struct admin *a, const struct bulk *b);
const char *moves_factor_prefix(struct admin *a, int32_t factor); // of a goal, before its topics
// Maps the name of each topic that the plan is bringing to this factor to the slice of its goal.
struct hmap;
void moves_index_factor_goals(struct admin *a, const struct kp_describe_move_plan_response *plan,
                              int32_t factor, struct hmap *goals);

// moves_progress.c
enum moves_scope {
    MOVES_OF_PLAN,
    MOVES_ALL // also those that are not part of it, such as another tool's
};
struct admin_result moves_describe(struct admin *a, struct admin_patience patience, enum moves_scope scope,
                                   struct kp_describe_move_plan_response *out);
// The status of the moves, after they have ended if `wait` is set. Waiting for a plan that is cancelled
// fails. The caller frees *out, which is NULL if the status could not be read.
int moves_status(struct admin *a, enum moves_scope scope, bool wait, json_t **out);
void moves_print_status(json_t *status);

static inline bool moves_active(const struct kp_describe_move_plan_response *plan)
{
    return plan->state == MOVE_PLAN_RUNNING || plan->state == MOVE_PLAN_PAUSED;
}

#endif
