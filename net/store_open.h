// SPDX-License-Identifier: Apache-2.0
// Opens the object store that a configuration names, for the server and the tools.
#ifndef KRAFT_NET_STORE_OPEN_H
#define KRAFT_NET_STORE_OPEN_H

#include "core/config/values.h"
#include "storage/store/store.h"

#define STORE_OWNER_TOOL (-1)

// `owner` is the node's id or STORE_OWNER_TOOL. Neither contacts the store nor looks at
// remote.log.storage.system.enable. ERR_NOTFOUND: no store is configured. ERR_INVALID: a bad setting.
int store_open(const struct config_values *values, node_id owner, struct object_store **out,
               struct errmsg *msg);

#endif
