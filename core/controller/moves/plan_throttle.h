// SPDX-License-Identifier: Apache-2.0
// The throttle of a move plan. Brokers take it from the plan, and apply it to the replicas that it adds.
//
// While a node is registered that cannot do so, the throttle is also expressed in Kafka's four configs
// (KIP-73). A topic then lists the replicas of a move as throttled only while that move runs. A broker gets
// the plan's rate with its first move. What they had before is saved, in the sections "plan.replicas" and
// "plan.rates", and put back. A rate that the autopilot has chosen never replaces a lower one.
#ifndef KRAFT_CONTROLLER_MOVES_PLAN_THROTTLE_H
#define KRAFT_CONTROLLER_MOVES_PLAN_THROTTLE_H

#include "core/controller/config_edit.h"
#include "core/controller/moves/plan_store.h"

// What limits the copies of a move.
enum move_limit {
    MOVE_LIMIT_CONFIGS, // Kafka's configs, if they list its replicas
    MOVE_LIMIT_PLAN,    // the plan's rate
    MOVE_LIMIT_LOWER, // the rate that the autopilot has chosen, or a broker's configured one if that is lower
};

enum move_limit throttle_limit_of(const struct plan *plan, const struct plan_move *m);
int64_t throttle_rate_of_plan(const struct plan *plan); // bytes per second and broker; INT64_MAX: any

// These three change Kafka's configs. They do nothing if the plan has no rate for the move.
void throttle_add_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m);
// Lists a running move again, after a tool has removed its entries or a broker of Kafka has registered.
void throttle_keep_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m);
void throttle_remove_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m);
// Restores the brokers' rates, except those that an operator has changed since. Call it before any
// throttle_add_move of the same edit.
void throttle_restore_rates(struct config_edit *e, const struct plan *plan);

// The bytes per second that the metadata allows for the autopilot's copy between two brokers; INT64_MAX: any.
int64_t throttle_rate_between(const struct image *img, broker_id leader, broker_id follower);
// The same for a move with MOVE_LIMIT_CONFIGS, to its slowest new replica. It does not know the brokers'
// files.
int64_t throttle_rate_of_configs(const struct image *img, const struct plan_move *m, struct arena *arena);
// Whether the autopilot has set this rate of a broker that had none of its own. A lower default then holds.
bool throttle_rate_is_autopilots(const struct image *img, broker_id id, const char *key);

#endif
