// SPDX-License-Identifier: Apache-2.0
// ListPartitionReassignments (46): the moves of replicas that are in progress (KIP-455).
#include "core/server/api/controller_api.h"

#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"

CONTROLLER_API_DECIDE(list_partition_reassignments, controller_list_reassignments)
CONTROLLER_API_FAIL(list_partition_reassignments)
CONTROLLER_API(list_partition_reassignments)
