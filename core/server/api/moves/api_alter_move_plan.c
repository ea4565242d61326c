// SPDX-License-Identifier: Apache-2.0
// AlterMovePlan (Kraft only): starts, pauses, resumes and cancels the plan of replica moves.
#include "core/server/api/controller_api.h"

#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/alter_move_plan_response.h"

CONTROLLER_API_DECIDE(alter_move_plan, controller_alter_plan)
CONTROLLER_API_FAIL(alter_move_plan)
CONTROLLER_API(alter_move_plan)
