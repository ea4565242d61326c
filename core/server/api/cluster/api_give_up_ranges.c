// SPDX-License-Identifier: Apache-2.0
// GiveUpRanges (Kraft only): stores that the records in ranges of a partition are given up.
#include "core/server/api/controller_api.h"

#include "core/controller/loss/given_up.h"
#include "core/protocol/gen/give_up_ranges_request.h"
#include "core/protocol/gen/give_up_ranges_response.h"

CONTROLLER_API_DECIDE(give_up_ranges, controller_give_up_ranges)
CONTROLLER_API_FAIL(give_up_ranges)
CONTROLLER_API(give_up_ranges)
