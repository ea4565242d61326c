// SPDX-License-Identifier: Apache-2.0
// Sends the clients away when this broker is cut off from the cluster. core/replica/isolation.h has the
// rules.
//
// Such a broker never learns that it was replaced and keeps naming itself as the leader, so its clients would
// stay. A closed connection makes them ask another broker. All calls are made on the broker loop.
#ifndef KRAFT_SERVER_SERVER_ISOLATION_H
#define KRAFT_SERVER_SERVER_ISOLATION_H

#include "core/replica/liveness.h"

struct server;
struct server_isolation;

struct server_isolation *server_isolation_start(struct server *s);
void server_isolation_note(struct server_isolation *w,
                           enum peer_state state);      // a peer has entered this state
void server_isolation_stop(struct server_isolation *w); // before the controller channels are closed
void server_isolation_free(struct server_isolation *w); // after the loops have ended; NULL is allowed

#endif
