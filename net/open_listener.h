// SPDX-License-Identifier: Apache-2.0
// Keeps the internet away from a listener that has no host and no logins.
//
// Every guide writes `listeners=PLAINTEXT://:9092`, and on a machine with a public address that hands the
// records to anybody. Loopback alone would shut out containers and the other nodes. So such a listener takes
// loopback, private networks, the networks of the machine's own interfaces, and what OPEN_NETWORKS_KEY adds.
#ifndef KRAFT_NET_OPEN_LISTENER_H
#define KRAFT_NET_OPEN_LISTENER_H

#include <sys/socket.h>

#include "core/base/address_block.h"
#include "core/base/node.h"

// Belongs to the thread that accepts. Set the first three fields, and zero the others.
struct open_listener {
    struct node *node;
    const struct open_networks *stated; // NULL: everybody is admitted
    uint16_t port;                      // for the log
    struct open_networks attached;      // of the interfaces; read when a public address connects
    mono_us attached_until;             // when they must be read again
};

bool open_listener_admits(struct open_listener *l, const struct sockaddr *peer); // logs a refusal
void open_listener_fini(struct open_listener *l);

#endif
