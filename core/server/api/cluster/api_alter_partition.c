// SPDX-License-Identifier: Apache-2.0
// AlterPartition (56): a leader changes the ISR, as compare-and-swap (KIP-497).
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/alter_partition_request.h"
#include "core/protocol/gen/alter_partition_response.h"

CONTROLLER_API_DECIDE_VERSION(alter_partition, controller_alter_partition)
CONTROLLER_API_FAIL(alter_partition)
CONTROLLER_API(alter_partition)
