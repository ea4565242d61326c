// SPDX-License-Identifier: Apache-2.0
// AlterPartitionReassignments (45): starts, replaces and cancels moves of replicas (KIP-455, KIP-860).
#include "core/server/api/controller_api.h"

#include "core/controller/controller_moves.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"

CONTROLLER_API_DECIDE(alter_partition_reassignments, controller_alter_reassignments)
CONTROLLER_API_FAIL(alter_partition_reassignments)
CONTROLLER_API(alter_partition_reassignments, ACL_ALTER)

const struct request_api api_alter_partition_reassignments = {.key = KP_API_ALTER_PARTITION_REASSIGNMENTS,
                                                              .version_max = 1,
                                                              .on_broker = forward_handler,
                                                              .on_controller = handle_on_controller};
