// SPDX-License-Identifier: Apache-2.0
// Orders a change of min.insync.replicas and a change of the replication factor, so that writes go on.
//
// Only a cluster with brokers of Kafka needs this. Under their leaders, a new replica counts towards the
// limit from the start of its copy, but is in sync only at the end. So a limit above the replicas that a
// partition has already is set last:
//
//   other configs, or a lower limit --> the moves --> wait --> a higher limit
//
// The limit is never lowered unasked, because a run that is killed could not put it back. If it is too high
// already, writes pause during the copy, and the user is told so first.
#ifndef KRAFT_TOOLS_ADMIN_MIN_ISR_ORDER_H
#define KRAFT_TOOLS_ADMIN_MIN_ISR_ORDER_H

#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "tools/kraft-admin/session/admin.h"

#define MIN_ISR_KEY "min.insync.replicas"

struct min_isr_order {
    const char *topic;
    int32_t factor;     // that the partitions are to reach
    int32_t complete;   // the fewest replicas that a partition has now
    int32_t meanwhile;  // the limit during the copy
    bool is_needless;   // in this cluster, for any topic
    bool pauses;        // new moves make partitions reject acks=all
    bool waits;         // min_isr_finish has to follow the moves
    struct slice final; // the limit for it to set; null: the default
};

// The index of the change of min.insync.replicas; -1 if there is none.
int32_t min_isr_find(const struct kp_incremental_alter_configs_request_alter_configs_resource *changes);

// Takes a change of the limit out of `changes` if it has to wait. `factor` 0: as running moves leave it.
struct admin_result min_isr_plan(struct admin *a, struct admin_patience patience, const char *topic,
                                 int32_t factor,
                                 struct kp_incremental_alter_configs_request_alter_configs_resource *changes,
                                 struct min_isr_order *out);
// Waits for the moves first. ADMIN_OK, or an exit code after printing the error.
int min_isr_finish(struct admin *a, const struct min_isr_order *order);

void min_isr_warn(struct admin *a, const char *topic, int32_t limit, int32_t replicas); // of a pause
bool min_isr_confirm_pause(struct admin *a);                                            // true: go on

#endif
