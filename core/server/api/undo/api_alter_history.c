// SPDX-License-Identifier: Apache-2.0
// AlterHistory (Kraft only): undoes or accepts an entry of the history.
#include "core/server/api/controller_api.h"

#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"

CONTROLLER_API_DECIDE(alter_history, controller_alter_history)
CONTROLLER_API_FAIL(alter_history)
CONTROLLER_API(alter_history)
