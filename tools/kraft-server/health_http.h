// SPDX-License-Identifier: Apache-2.0
// Asks a node's own HTTP listener whether the node is ready.
#ifndef KRAFT_TOOLS_SERVER_HEALTH_HTTP_H
#define KRAFT_TOOLS_SERVER_HEALTH_HTTP_H

#include "core/config/server_config.h"

// Connects to the listener at `host`. Each step may take `timeout_ms`. Any error means not ready.
int health_http_check(const struct server_config *config, const char *host, int timeout_ms,
                      struct errmsg *msg);

#endif
