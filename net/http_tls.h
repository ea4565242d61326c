// SPDX-License-Identifier: Apache-2.0
// TLS for the HTTP listener: accepts connections and relays each one's plain text through a socket pair.
#ifndef KRAFT_NET_HTTP_TLS_H
#define KRAFT_NET_HTTP_TLS_H

#include <sys/socket.h>

#include "core/base/node.h"

#define HTTP_TLS_RELAYS_MAX 96 // each has up to three descriptors

struct http_tls;

struct http_tls_opts {
    int listen_fd;        // non-blocking; closed with the result
    struct node_tls *tls; // the certificate for each new connection
    // Takes the inner end of a new connection, before its handshake. Closing that ends the connection.
    void (*accepted)(void *data, int fd, const struct sockaddr *peer, socklen_t peer_len);
    void *data;
};

// All on one thread.
struct http_tls *http_tls_create(const struct http_tls_opts *opts); // NULL: no descriptor is left
int http_tls_fd(const struct http_tls *t);                          // readable when there is work
int http_tls_run(struct http_tls *t);   // does not block; returns the longest wait in milliseconds, or -1
void http_tls_free(struct http_tls *t); // NULL is allowed

#endif
