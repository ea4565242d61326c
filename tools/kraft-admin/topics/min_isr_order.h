// SPDX-License-Identifier: Apache-2.0
// Orders a change of min.insync.replicas and a change of the replication factor, so that no write is refused.
//
// A new replica counts towards the limit from the start of its copy, but is in sync only at the end. So while
// replicas are added, the limit must not exceed those that a partition has already:
//
//   other configs, and a limit that is low enough --> the moves --> wait --> the final limit
#ifndef KRAFT_TOOLS_ADMIN_MIN_ISR_ORDER_H
#define KRAFT_TOOLS_ADMIN_MIN_ISR_ORDER_H

#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "tools/kraft-admin/session/admin.h"

#define MIN_ISR_KEY "min.insync.replicas"

struct min_isr_order {
    const char *topic;
    int32_t factor;     // that the partitions are to reach
    bool waits;         // min_isr_finish has to follow the moves; if not, the fields below are unset
    int32_t before;     // the limit in effect
    int32_t meanwhile;  // the limit for min_isr_hold to set; 0: the present one is low enough
    struct slice final; // the limit for min_isr_finish to set; null: the default
};

// The index of the change of min.insync.replicas; -1 if there is none.
int32_t min_isr_find(const struct kp_incremental_alter_configs_request_alter_configs_resource *changes);

// These return ADMIN_OK, or an exit code after printing the error.
// Takes a change of the limit out of `changes` if it has to wait. `factor` 0: as running moves leave it.
int min_isr_plan(struct admin *a, const char *topic, int32_t factor,
                 struct kp_incremental_alter_configs_request_alter_configs_resource *changes,
                 struct min_isr_order *out);
int min_isr_hold(struct admin *a, const struct min_isr_order *order);   // before the moves start
int min_isr_finish(struct admin *a, const struct min_isr_order *order); // waits for them first

#endif
