// SPDX-License-Identifier: Apache-2.0
// BrokerRegistration (62): a broker makes itself known; its epoch is the offset of the record.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"

CONTROLLER_API_DECIDE_VERSION(broker_registration, controller_register_broker)
CONTROLLER_API_FAIL(broker_registration)
CONTROLLER_API(broker_registration)
