// SPDX-License-Identifier: Apache-2.0
// AdoptStore (Kraft only): the operator declares one broker's object store to be the cluster's.
#include "core/server/api/controller_api.h"

#include "core/controller/tier/tier_store.h"
#include "core/protocol/gen/adopt_store_request.h"
#include "core/protocol/gen/adopt_store_response.h"

CONTROLLER_API_DECIDE(adopt_store, controller_adopt_store)
CONTROLLER_API_FAIL(adopt_store)
CONTROLLER_API(adopt_store)
