// SPDX-License-Identifier: Apache-2.0
// The served APIs by key. An API that is not in api_list.h is not advertised.
#include "core/protocol/gen/apis.h"
#include "core/server/api/api.h"

_Static_assert(KP_API_SLOTS <= REQUEST_APIS_MAX, "the table has room for every key");

const struct request_api *const request_table[REQUEST_APIS_MAX] = {
#define API(key, name, access) [KP_API_SLOT(KP_API_##key)] = &api_##name,
#include "core/server/api/api_list.h"
#undef API
};
