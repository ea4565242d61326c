// SPDX-License-Identifier: Apache-2.0
// The client through which the console's routes ask brokers, with this node's identity or a viewer's.
#ifndef KRAFT_CONSOLE_CONSOLE_CLIENT_H
#define KRAFT_CONSOLE_CONSOLE_CLIENT_H

#include "core/monitor/monitor_priv.h"

#define CONSOLE_RESPONSE_BYTES_MAX (64U << 20)

// Each request has a connection to itself, and its response is not decoded. `viewer` is NULL for the node.
void console_client_init(struct broker_client *c, struct monitor *m, const struct request_context *viewer);

#endif
