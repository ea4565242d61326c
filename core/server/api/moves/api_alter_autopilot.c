// SPDX-License-Identifier: Apache-2.0
// AlterAutopilot (Kraft only): the operator's settings of the autopilot.
#include "core/server/api/controller_api.h"

#include "core/autopilot/autopilot.h"
#include "core/protocol/gen/alter_autopilot_request.h"
#include "core/protocol/gen/alter_autopilot_response.h"

CONTROLLER_API_DECIDE(alter_autopilot, controller_alter_autopilot)
CONTROLLER_API_FAIL(alter_autopilot)
CONTROLLER_API(alter_autopilot)
