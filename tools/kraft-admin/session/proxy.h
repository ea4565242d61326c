// SPDX-License-Identifier: Apache-2.0
// Recognises a proxy that passes Kafka's requests, and closes the connection at Kraft's own.
#ifndef KRAFT_TOOLS_ADMIN_PROXY_H
#define KRAFT_TOOLS_ADMIN_PROXY_H

#include "tools/client/kclient.h"

#define PROXY_SYMPTOM "answers Kafka's requests but closes the connection at Kraft's own, as some proxies do"

// Whether that is why this connection was closed. Asks the same address again. `closed` may be NULL.
bool proxy_has_closed(const struct kclient_conn *closed);
// If that holds for one of the client's connections, says so in *err.
bool proxy_explain(const struct kclient *client, struct errmsg *err);

#endif
