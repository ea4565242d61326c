// SPDX-License-Identifier: Apache-2.0
// Broker keys for the HTTP listener, its metrics and its console, sorted by name.
#include "core/config/table.h"

#define OURS .kind = CONFIG_KIND_BROKER, .flags = CONFIG_OBEYED | CONFIG_OURS

static const struct config_key keys[] = {
    {.name = "http.listener",
     OURS,
     .type = CONFIG_STRING,
     .doc = "HOST:PORT for metrics, health probes and the console, such as 127.0.0.1:9404. Without a value, "
            "HTTP is off."},
    {.name = "kraft.http.console",
     OURS,
     .value = "auto",
     .type = CONFIG_STRING,
     .doc = "Who may use the console and its API: auto (needs a token unless the listener is on loopback), "
            "open (needs a token only if one is set) or off."},
    {.name = "kraft.http.hosts",
     OURS,
     .value = "",
     .type = CONFIG_LIST,
     .doc = "Host names under which the console may be opened, besides IP addresses, localhost and the names "
            "in this node's listeners."},
    {.name = "kraft.http.login.plaintext",
     OURS,
     .value = "false",
     .type = CONFIG_BOOLEAN,
     .doc =
         "Lets viewers log in to the console over plain HTTP although the listener is not on loopback. For "
         "a proxy that ends TLS, or a container whose port is published on localhost only."},
    {.name = "kraft.http.metrics",
     OURS,
     .value = "open",
     .type = CONFIG_STRING,
     .doc = "Who may read /metrics and /can-restart: open (anybody) or token (needs kraft.http.token)."},
    {.name = "kraft.http.records",
     OURS,
     .value = "false",
     .type = CONFIG_BOOLEAN,
     .doc = "Shows records in the console. On a cluster with logins, a viewer must log in and needs Read on "
            "the topic."},
    {.name = "kraft.http.tls",
     OURS,
     .value = "false",
     .type = CONFIG_BOOLEAN,
     .doc = "Serves HTTPS instead of HTTP, with the node's ssl.* keys or those with the prefix "
            "listener.name.http."},
    {.name = "kraft.http.token",
     OURS,
     .type = CONFIG_PASSWORD,
     .doc = "The secret that the console and its API require, as a bearer token or as the password of any "
            "user name. 16 to 256 characters."},
    {.name = "kraft.metrics.confluent.names",
     OURS,
     .value = "false",
     .type = CONFIG_BOOLEAN,
     .doc = "Also exports the metric names that the dashboards of Confluent and Grafana Cloud use."},
    {.name = "kraft.metrics.group.offsets.max",
     OURS,
     .value = "20000",
     .valid = "[0,...,500000]",
     .type = CONFIG_INT,
     .doc = "Most committed offsets per coordinator for which lag is computed."},
    {.name = "kraft.metrics.partition.topics",
     OURS,
     .value = ".*",
     .type = CONFIG_STRING,
     .doc =
         "Regular expression for the topics that get metrics per partition. An empty value turns those off."},
};

const struct config_table config__broker_http = CONFIG_TABLE(keys);
