// SPDX-License-Identifier: Apache-2.0
// The throttle of a move plan, expressed in Kafka's own four configs (KIP-73) so that any broker obeys it.
//
// A topic lists the replicas of a move as throttled only while that move runs. A broker gets the plan's rate
// with its first move. What they had before is saved, in the sections "plan.replicas" and "plan.rates", and
// put back. A rate that the autopilot has chosen never replaces a lower one.
#ifndef KRAFT_CONTROLLER_MOVES_PLAN_THROTTLE_H
#define KRAFT_CONTROLLER_MOVES_PLAN_THROTTLE_H

#include "core/controller/config_edit.h"
#include "core/controller/moves/plan_store.h"

// These two do nothing if the plan has no rate for the move.
void throttle_add_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m);
void throttle_remove_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m);
// Restores the brokers' rates, except those that an operator has changed since. Call it before any
// throttle_add_move of the same edit.
void throttle_restore_rates(struct config_edit *e, const struct plan *plan);

// The bytes per second that the metadata allows for a copy between two brokers; INT64_MAX: any.
int64_t throttle_rate_between(const struct image *img, broker_id leader, broker_id follower);
// Whether the autopilot has set this rate of a broker that had none of its own. A lower default then holds.
bool throttle_rate_is_autopilots(const struct image *img, broker_id id, const char *key);

#endif
