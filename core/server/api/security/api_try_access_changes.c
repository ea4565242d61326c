// SPDX-License-Identifier: Apache-2.0
// TryAccessChanges (Kraft only): the dry run of changes to credentials and ACLs.
#include "core/server/api/controller_api.h"

#include "core/controller/security/access_trial.h"
#include "core/server/broker/broker.h"

CONTROLLER_API_DECIDE(try_access_changes, controller_try_access_changes)
CONTROLLER_API_FAIL(try_access_changes)
CONTROLLER_API(try_access_changes)
CONTROLLER_API_OPTIONAL(try_access_changes)
