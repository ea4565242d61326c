// SPDX-License-Identifier: Apache-2.0
// The dates of the stores with which a node connects to its schema registry and to its object store.
#ifndef KRAFT_NET_HTTP_STORES_H
#define KRAFT_NET_HTTP_STORES_H

#include "core/security/tls_provider.h"

#define HTTP_STORES_MAX 2

// Those for one server.
struct http_stores {
    const char *name;            // in place of a listener's
    struct config_values values; // as a client's ssl.* keys
    uint64_t seen;               // the fingerprint of the stores at the last look
};

// Finds the servers for which the node's `values` name a store, and returns their number. Reads no file.
unsigned http_stores_find(const struct config_values *values, struct http_stores out[HTTP_STORES_MAX]);
void http_stores_fini(struct http_stores *h);
// Reads the stores. Returns whether they have changed, and then sets `out`.
bool http_stores_look(struct http_stores *h, struct tls_status *out);

#endif
