// SPDX-License-Identifier: Apache-2.0
// The syntax of max.connections.per.ip.overrides: HOST:COUNT, separated by commas.
#ifndef KRAFT_CONFIG_CONNECTION_OVERRIDES_H
#define KRAFT_CONFIG_CONNECTION_OVERRIDES_H

#include "core/base/err.h"
#include "core/base/slice.h"

#define CONNECTION_OVERRIDES_KEY "max.connections.per.ip.overrides"

// Splits one element of the list. An IPv6 address may have brackets, which are removed.
bool connection_override_parse(struct slice element, struct slice *host, int64_t *count);
int connection_overrides_check(struct slice list, struct errmsg *msg); // 0 or ERR_INVALID

#endif
