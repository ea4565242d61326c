// SPDX-License-Identifier: Apache-2.0
// UnregisterBroker (64): takes a stopped broker out of the cluster.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"

CONTROLLER_API_DECIDE(unregister_broker, controller_unregister_broker)
CONTROLLER_API_FAIL(unregister_broker)
CONTROLLER_API(unregister_broker)
