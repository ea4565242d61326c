// SPDX-License-Identifier: Apache-2.0
// Paces the TLS handshakes and logins of a loop's accepted connections, so that a wave of them delays nobody
// else.
//
// A step is one read of such a connection. Steps get half of the loop's time, and wait when that is used up.
// - Only a readable connection waits, so a peer that stalls is in nobody's way.
// - Those that have begun go before new ones, so few are unfinished at a time.
// - Each listener has one queue for the addresses of nodes and one for all others. The queues take turns.
// - A connection's time limits stand still while it waits.
#ifndef KRAFT_NET_HANDSHAKES_H
#define KRAFT_NET_HANDSHAKES_H

#include "core/base/list.h"
#include "core/base/node.h"

// Of a loop.
struct handshakes {
    struct list queues;      // the next to be served first
    mono_us rest_until;      // no step begins before this time
    struct node_timer timer; // runs while there is a queue
};

enum handshake_stage { HANDSHAKE_OVER, HANDSHAKE_NEW, HANDSHAKE_BEGUN };

// Of a connection.
struct handshake {
    enum handshake_stage stage;
    const struct node_listener *listener; // that accepted it
    struct list_node link;                // in a queue, while it waits
    uint8_t steps;                        // so far; saturates
};

void handshakes_init(struct handshakes *h);
void handshakes_fini(struct handshakes *h);
// Reads a readable connection, now or in its turn. False, and nothing is done: its handshakes are over.
bool handshakes_take(struct node_conn *c);

#endif
