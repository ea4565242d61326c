// SPDX-License-Identifier: Apache-2.0
// AssignReplicasToDirs (73): a broker says which log directory holds which replica (KIP-858).
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"

CONTROLLER_API_DECIDE(assign_replicas_to_dirs, controller_assign_replicas_to_dirs)
CONTROLLER_API_FAIL(assign_replicas_to_dirs)
CONTROLLER_API(assign_replicas_to_dirs)
