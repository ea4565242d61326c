// SPDX-License-Identifier: Apache-2.0
// DescribeMovePlan (Kraft only): the progress of the plan of replica moves.
#include "core/server/api/controller_api.h"

#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/describe_move_plan_request.h"
#include "core/protocol/gen/describe_move_plan_response.h"

CONTROLLER_API_DECIDE(describe_move_plan, controller_describe_plan)
CONTROLLER_API_FAIL(describe_move_plan)
CONTROLLER_API(describe_move_plan)
