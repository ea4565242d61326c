// SPDX-License-Identifier: Apache-2.0
// The throttle of a move plan, expressed in Kafka's own four configs (KIP-73) so that any broker obeys it.
//
// A topic lists the replicas of a move as throttled only while that move runs. A broker gets the plan's rate
// with its first move; the rate it had before is saved in the section "plan.rates" and restored at the end.
#ifndef KRAFT_CONTROLLER_PLAN_THROTTLE_H
#define KRAFT_CONTROLLER_PLAN_THROTTLE_H

#include "core/controller/plan_store.h"

// The config changes of one operation. Later changes see earlier ones, and each key gets one record.
struct throttle_edit {
    const struct image *image;   // before the operation
    struct record_list *records; // of the operation
    struct hmap written;         // "TYPE/RESOURCE/KEY" -> number of its record, plus one
};

void throttle_edit_init(struct throttle_edit *e, const struct image *image, struct record_list *records);
void throttle_edit_fini(struct throttle_edit *e);

// The three below do nothing if `rate` is 0.
void throttle_add_move(struct throttle_edit *e, const struct plan_move *m, int64_t rate);
void throttle_remove_move(struct throttle_edit *e, const struct plan_move *m, int64_t rate);
// Restores the brokers' rates, except those that an operator has changed since. Call it before any
// throttle_add_move of the same edit.
void throttle_restore_rates(struct throttle_edit *e, int64_t rate);

#endif
