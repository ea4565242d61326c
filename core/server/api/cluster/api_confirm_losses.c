// SPDX-License-Identifier: Apache-2.0
// ConfirmLosses (Kraft only): takes losses that an operator has seen off the list.
#include "core/server/api/controller_api.h"

#include "core/controller/loss/controller_losses.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"

CONTROLLER_API_DECIDE(confirm_losses, controller_confirm_losses)
CONTROLLER_API_FAIL(confirm_losses)
CONTROLLER_API(confirm_losses)
