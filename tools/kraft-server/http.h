// SPDX-License-Identifier: Apache-2.0
// Connects the HTTP server (net/) to the monitor (core/monitor). Without http.listener, neither is created.
#ifndef KRAFT_TOOLS_KRAFT_SERVER_HTTP_H
#define KRAFT_TOOLS_KRAFT_SERVER_HTTP_H

#include "core/monitor/monitor.h"
#include "core/security/tls_provider.h"
#include "net/http_server.h"

struct http {
    struct metrics registry;
    const struct log_losses *log_losses;
    struct monitor *monitor;
    struct http_server *server;
};

unsigned http_files(const struct http_config *c); // descriptors that Kafka clients must leave for it
struct metrics *http_init(struct http *h,
                          const struct log_losses *log_losses); // before node_create; returns the registry
// Before server_create, so that the probes answer during recovery.
int http_start(struct http *h, struct node *node, const struct server_config *config, struct loggers *loggers,
               struct tls_provider *tls, struct errmsg *msg);
void http_stop(struct http *h); // before node_shutdown
void http_fini(struct http *h); // after server_free

#endif
