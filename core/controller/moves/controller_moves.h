// SPDX-License-Identifier: Apache-2.0
// The controller's operations that move replicas. They follow the contract of controller.h.
#ifndef KRAFT_CONTROLLER_MOVES_H
#define KRAFT_CONTROLLER_MOVES_H

#include "core/controller/controller.h"

#define MOVE_PLAN_CONCURRENCY 8 // default number of partitions copied at a time from or to one broker
// The goals of the plans that kraft-admin computes, besides drains.
#define MOVE_GOAL_REBALANCE "rebalance"
#define MOVE_GOAL_FACTOR "replication factor " // followed by "N for TOPIC TOPIC ..."
#define MOVE_GOAL_BYTES_MAX 1024

// The numbers of both enums are on the wire, and the states are in the metadata log.
enum move_plan_action {
    MOVE_PLAN_START,
    MOVE_PLAN_PAUSE,
    MOVE_PLAN_RESUME,
    MOVE_PLAN_CANCEL,
    MOVE_PLAN_UNDRAIN
};
enum move_plan_state {
    MOVE_PLAN_NONE,
    MOVE_PLAN_RUNNING,
    MOVE_PLAN_PAUSED,
    MOVE_PLAN_DONE,
    MOVE_PLAN_CANCELLED
};

struct kp_alter_move_plan_request;
struct kp_alter_move_plan_response;
struct kp_describe_move_plan_request;
struct kp_describe_move_plan_response;
struct kp_describe_replicas_request;
struct kp_describe_replicas_response;
struct kp_alter_partition_reassignments_request;
struct kp_alter_partition_reassignments_response;
struct kp_list_partition_reassignments_request;
struct kp_list_partition_reassignments_response;

// AlterPartitionReassignments (45).
void controller_alter_reassignments(struct controller *c,
                                    const struct kp_alter_partition_reassignments_request *in,
                                    struct kp_alter_partition_reassignments_response *out,
                                    struct record_list *records);
// ListPartitionReassignments (46). Unknown partitions are left out.
void controller_list_reassignments(struct controller *c,
                                   const struct kp_list_partition_reassignments_request *in,
                                   struct kp_list_partition_reassignments_response *out,
                                   struct record_list *records);

// Kraft's own APIs; see core/protocol/schema/kraft.
void controller_alter_plan(struct controller *c, const struct kp_alter_move_plan_request *in,
                           struct kp_alter_move_plan_response *out, struct record_list *records);
void controller_describe_plan(struct controller *c, const struct kp_describe_move_plan_request *in,
                              struct kp_describe_move_plan_response *out, struct record_list *records);
void controller_describe_replicas(struct controller *c, const struct kp_describe_replicas_request *in,
                                  struct kp_describe_replicas_response *out, struct record_list *records);

// While a plan is running or paused, call controller_step_plan after each change of the image and on a timer.
// A step looks at part of a large plan; `cursor` says where the next one continues and may start at any
// value.
bool controller_plan_active(const struct image *img);
void controller_step_plan(struct controller *c, uint32_t *cursor, struct record_list *records);

#endif
