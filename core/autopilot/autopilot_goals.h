// SPDX-License-Identifier: Apache-2.0
// The parts of a decision: the goals, the round that is made of their offers, its review, and the waits.
#ifndef KRAFT_AUTOPILOT_GOALS_H
#define KRAFT_AUTOPILOT_GOALS_H

#include "core/autopilot/autopilot_model.h"

#define ROUND_MOVES_MAX 2000

// ---- goals: each adds offers or transfers, and a wait for what it wants and cannot have ----

void autopilot__replace_lost(struct model *m);  // autopilot_replace.c
void autopilot__relieve_disks(struct model *m); // autopilot_relieve.c
void autopilot__grow(struct model *m);          // autopilot_grow.c
void autopilot__give_back(struct model *m);     // autopilot_return.c
// autopilot_balance.c: racks, fill or traffic. The second runs in every decision.
void autopilot__balance(struct model *m, enum autopilot_goal goal);
void autopilot__watch_traffic(struct model *m);

// ---- autopilot_round.c ----

// Gives the planner the partitions as they are.
void autopilot__reset_planner(struct model *m);
void autopilot__add_leaving(struct model *m, struct planner_partition *p, broker_id id);
// Copies fill a disk up to `mark`. One that must be made and fits nowhere else may go up to `last_mark`, and,
// if that is higher, to a broker that an operator has taken replicas from.
void autopilot__run_planner(struct model *m, enum planner_scope scope, int32_t mark, int32_t last_mark);
enum skip autopilot__skip_for(enum planner_obstacle obstacle);
// Returns the move, which starts from the partition's replicas.
struct plan_move *autopilot__offer(struct model *m, struct model_partition *p, enum autopilot_goal goal,
                                   struct broker_list to);
// Offers what the planner has changed.
void autopilot__offer_targets(struct model *m, enum autopilot_goal goal);
// Makes the decision's moves of the offers, by risk. Returns whether all of them fit in one round.
bool autopilot__make_round(struct model *m);
const char *autopilot__summarize(const struct model *m);

// ---- autopilot_review.c ----

// Lists the autopilot's moves in the plan that have stalled or are to be withdrawn.
// `unsettled`: no optional move may start. `healing_due`: optional ones are in the way.
void autopilot__review(struct model *m, bool unsettled, bool healing_due);

// ---- autopilot_waits.c ----

// The partitions that a goal has skipped, by reason. It starts zeroed.
struct skipped {
    int32_t counts[SKIP_NONE];
    const struct model_partition *first[SKIP_NONE]; // of those that rest, the first to be free
};

// `blocked`: healing is due, and only an operator or a repair can let it go on.
void autopilot__wait(struct model *m, const char *reason, bool blocked, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void autopilot__count_skip(struct skipped *s, enum skip why, const struct model_partition *p);
// Adds a wait for each reason, and returns whether there was one.
bool autopilot__report_skips(struct model *m, enum autopilot_goal goal, const struct skipped *s);
// Words a reason, with the broker that could take the partition if it were open. *lasts: it needs an
// operator.
const char *autopilot__explain(const struct model *m, enum autopilot_goal goal, enum skip why,
                               const struct model_partition *p, bool *lasts);
// "TOPIC-N", or "TOPIC-N and 5 more".
const char *autopilot__name_partitions(const struct model *m, const struct model_partition *first,
                                       int32_t count);
// Why a broker gets no optional replica, to follow "broker N "; NULL if it does.
const char *autopilot__why_spared(const struct model *m, const struct model_broker *b);
void autopilot__report_brokers(struct model *m);
// A broker that is stopping, has come up within `intervals`, or is away but not yet lost; NULL if none is.
const struct model_broker *autopilot__find_restarting(const struct model *m, int64_t intervals);

#endif
