// SPDX-License-Identifier: Apache-2.0
// The controller's operations that move replicas. They follow the contract of controller.h.
#ifndef KRAFT_CONTROLLER_MOVES_H
#define KRAFT_CONTROLLER_MOVES_H

#include "core/controller/controller.h"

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

#endif
