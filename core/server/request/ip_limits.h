// SPDX-License-Identifier: Apache-2.0
// A table of limits by IP address, built from the per-IP overrides or from the IP quotas.
#ifndef KRAFT_SERVER_IP_LIMITS_H
#define KRAFT_SERVER_IP_LIMITS_H

#include "core/base/arena.h"
#include "core/base/hmap.h"
#include "core/base/logline.h"

struct image;

// Calls `found` with each address (4 or 16 bytes) of a host name. Blocks. False: the name does not resolve.
typedef bool host_lookup(const char *name, void (*found)(void *data, struct slice address), void *data);

struct ip_limits {
    struct arena arena;
    struct hmap by_address; // to a double; the empty address holds the default
    bool has_names;         // host names were skipped for lack of a lookup function
};

// Parses max.connections.per.ip.overrides. It logs and skips bad elements. `lookup` may be NULL.
struct ip_limits *ip_limits_of_overrides(struct slice list, host_lookup *lookup, struct log_sink *log);
struct ip_limits *ip_limits_of_quotas(const struct image *image); // connection_creation_rate
void ip_limits_free(struct ip_limits *limits);                    // accepts NULL
double ip_limits_get(const struct ip_limits *limits, struct slice address, double otherwise); // accepts NULL

#endif
