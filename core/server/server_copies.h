// SPDX-License-Identifier: Apache-2.0
// Answers CopyMetadata with what the node's broker and controller know, also on a broker that cannot start.
//
// A broker accepts no client before a controller has unfenced it. If that takes long, the quorum may be lost
// and the broker's copy needed, so its listeners then admit kraft-format, for this one request. Logins and
// ACLs are checked against the metadata that the broker has on disk.
#ifndef KRAFT_SERVER_SERVER_COPIES_H
#define KRAFT_SERVER_SERVER_COPIES_H

#include "core/base/node.h"

struct copy_source;
struct server;
struct server_copies;
struct server_listener;

struct server_copies *server_copies_create(struct server *s); // before the listeners are prepared
struct copy_source *server_copies_source(struct server_copies *c);
void server_copies_free(struct server_copies *c); // after the loops have ended; NULL is allowed

// On the broker loop: the broker begins to wait for a controller, and it serves or stops.
void server_copies_begin_waiting(struct server_copies *c);
void server_copies_end_waiting(struct server_copies *c);
// Takes a connection to a broker that does not serve, or refuses it with ERR_STATE. On a data loop.
int server_copies_accept(struct server_copies *c, const struct server_listener *listener,
                         struct node_conn *conn);

#endif
