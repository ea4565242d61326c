// SPDX-License-Identifier: Apache-2.0
// ControllerRegistration (70): a controller makes its endpoints and features known (KIP-919).
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"

CONTROLLER_API_DECIDE(controller_registration, controller_register_controller)
CONTROLLER_API_FAIL(controller_registration)
CONTROLLER_API(controller_registration)
