// SPDX-License-Identifier: Apache-2.0
// The settings of the HTTP listener, as part of struct server_config.
#ifndef KRAFT_CONFIG_HTTP_CONFIG_H
#define KRAFT_CONFIG_HTTP_CONFIG_H

#include "core/base/slice.h"

#define HTTP_TOKEN_BYTES_MAX 256
#define HTTP_LISTENER_NAME "HTTP" // for the prefix of its ssl.* keys

enum console_mode { CONSOLE_AUTO, CONSOLE_OPEN, CONSOLE_OFF };

struct http_config {
    const char *host; // NULL: HTTP is off; "": every address
    uint16_t port;
    bool loopback;                 // only this machine can connect
    bool tls;                      // kraft.http.tls
    bool metrics_locked;           // kraft.http.metrics is token
    bool records;                  // kraft.http.records
    bool actions;                  // kraft.http.actions
    int64_t blocking_ms;           // kraft.http.transaction.warning.ms
    bool plaintext_logins;         // kraft.http.login.plaintext
    enum console_mode console;     // kraft.http.console
    struct slice token;            // kraft.http.token; empty: none
    struct slice hosts;            // kraft.http.hosts
    bool confluent_names;          // kraft.metrics.confluent.names
    int32_t group_offsets_max;     // kraft.metrics.group.offsets.max
    struct slice partition_topics; // kraft.metrics.partition.topics
};

#endif
