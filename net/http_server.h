// SPDX-License-Identifier: Apache-2.0
// An HTTP server on its own thread, with limits on connections, request size and time.
#ifndef KRAFT_NET_HTTP_SERVER_H
#define KRAFT_NET_HTTP_SERVER_H

#include "core/base/http_call.h"
#include "core/base/node.h"

#define HTTP_CONNECTIONS_MAX 64 // beyond this, the connection closest to its deadline is closed

struct http_server;

struct http_server_opts {
    struct node *node;
    const char *host; // "" = every address; of a name, only the first address is used
    uint16_t port;
    // Both run on the server's thread and must not block. `admit` sees the call before any of its body is
    // kept, and replies at once if it returns false.
    bool (*admit)(void *data, struct http_call *call);
    void (*handle)(void *data, struct http_call *call);
    void *data;
    struct node_tls *tls;                // NULL: plain HTTP
    const struct open_networks *open_to; // NULL: every address may connect
    bool posts;                          // takes POST requests
};

// Errors: ERR_UNSUPPORTED (libmicrohttpd is not installed), ERR_EXISTS, ERR_RESOLVE, ERR_IO.
int http_server_start(const struct http_server_opts *opts, struct http_server **out, struct errmsg *msg);
void http_server_stop(struct http_server *s); // waits for the replies to all calls; NULL is allowed

#endif
