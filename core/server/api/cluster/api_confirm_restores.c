// SPDX-License-Identifier: Apache-2.0
// ConfirmRestores (Kraft only): lets the retention and compaction of a restored topic run again.
#include "core/server/api/controller_api.h"

#include "core/controller/loss/controller_restores.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"

CONTROLLER_API_DECIDE(confirm_restores, controller_confirm_restores)
CONTROLLER_API_FAIL(confirm_restores)
CONTROLLER_API(confirm_restores)
