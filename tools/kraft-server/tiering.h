// SPDX-License-Identifier: Apache-2.0
// Opens the node's object store, if it is to have one.
#ifndef KRAFT_TOOLS_SERVER_TIERING_H
#define KRAFT_TOOLS_SERVER_TIERING_H

#include "core/base/logline.h"
#include "core/config/server_config.h"
#include "storage/store/store.h"

// *out is NULL unless the node is a broker with tiered storage turned on and a store configured. ERR_INVALID.
int tiering_open_store(const struct server_config *config, struct log_sink *log, struct object_store **out,
                       struct errmsg *msg);
// The same for a starting node. Earlier releases ignored these settings, so a bad one is only logged.
struct object_store *tiering_start(const struct server_config *config, struct log_sink *log);

#endif
