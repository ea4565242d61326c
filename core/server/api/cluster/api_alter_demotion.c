// SPDX-License-Identifier: Apache-2.0
// AlterDemotion (Kraft only): demotes a broker for maintenance, or ends its demotion.
#include "core/server/api/controller_api.h"

#include "core/controller/demotion/demotions.h"

CONTROLLER_API_DECIDE(alter_demotion, controller_alter_demotion)
CONTROLLER_API_FAIL(alter_demotion)
CONTROLLER_API(alter_demotion)
