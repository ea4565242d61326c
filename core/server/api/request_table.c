// SPDX-License-Identifier: Apache-2.0
// The served APIs by key. An API that is not in api_list.h is not advertised.
#include "core/protocol/gen/apis.h"
#include "core/server/api/api.h"

_Static_assert(KP_API_SLOTS <= REQUEST_APIS_MAX, "the table has room for every key");

#define API(key, broker_handler, controller_handler, who, ...)                                               \
    [KP_API_SLOT(KP_API_##key)] = {.schema = &kp_apis[KP_API_SLOT(KP_API_##key)],                            \
                                   .on_broker = (broker_handler),                                            \
                                   .on_controller = (controller_handler),                                    \
                                   who,                                                                      \
                                   __VA_ARGS__},
#define NONE NULL
#define CLUSTER(right) .access = REQUEST_ACCESS_CLUSTER, .operation = ACL_##right
#define EXPLICIT(right) .access = REQUEST_ACCESS_EXPLICIT, .operation = ACL_##right
#define BETWEEN_NODES CLUSTER(CLUSTER_ACTION), .flags = REQUEST_BETWEEN_NODES
#define PER_RESOURCE .access = REQUEST_ACCESS_PER_RESOURCE, .operation = ACL_DESCRIBE
#define OPEN .access = REQUEST_ACCESS_OPEN
#define DENY(handler) .deny = (handler),
#define FLAGS(bits) .flags = (bits),

const struct request_api request_table[REQUEST_APIS_MAX] = {
#include "core/server/api/api_list.h"
};
