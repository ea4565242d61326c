// SPDX-License-Identifier: Apache-2.0
// Host name lookups that block neither an event loop nor a shutdown.
#ifndef KRAFT_NET_RESOLVER_H
#define KRAFT_NET_RESOLVER_H

#include <netinet/in.h>

#include "core/base/node.h"
#include "net/limits.h"

// Unused bytes are zero, so addresses compare with address_equal.
union address {
    struct sockaddr_in6 six;
    struct sockaddr_in four;
    struct sockaddr any;
};

struct addresses {
    union address items[NET_ADDRESSES_MAX]; // distinct, in the resolver's order, with port 0
    unsigned count;                         // 0 if the lookup failed
    int error;                              // getaddrinfo's result
};

bool address_equal(const union address *a, const union address *b);
void address_set_port(union address *a, uint16_t port);

// Blocks unless `numeric_only` is set. Returns whether there is an address.
bool resolve(const char *host, bool numeric_only, struct addresses *out);

// Starts a lookup, unless the loop has `per_name` running for this name or too many in total. The result
// goes to dial_resolved on the loop.
void resolver_start(struct node_loop *l, const char *host, unsigned per_name);
void resolver_abandon(struct node_loop *l); // at shutdown: running lookups will not call back
void resolver_warn(struct node *n, const char *host, const char *reason); // rate-limited per name

void dial_resolved(struct node_loop *l, const char *host, const struct addresses *found); // in dial.c

#endif
