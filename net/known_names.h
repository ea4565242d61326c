// SPDX-License-Identifier: Apache-2.0
// The last addresses of the names that a node has looked up, so that it can do without its name server. Any
// thread.
#ifndef KRAFT_NET_KNOWN_NAMES_H
#define KRAFT_NET_KNOWN_NAMES_H

#include "net/resolver.h"

// Notes that a lookup begins. Returns since when the name has been asked for without success.
mono_us known_names_ask(struct node *n, const char *host);
void known_names_answer(struct node *n, const char *host, const struct addresses *found);
bool known_names_get(struct node *n, const char *host, struct addresses *out); // false: none are known
// Whether the name is unknown, or due for a lookup that nobody waits for. Those come to about one a second.
bool known_names_is_due(struct node *n, const char *host);
// Notes the addresses of another node. They are forgotten when there are too many, so call it regularly.
void known_names_add_addresses(struct node *n, const struct addresses *of_node);
bool known_names_has_address(struct node *n, const char *address); // as node_conn_peer writes it
void known_names_free(struct node *n);

#endif
