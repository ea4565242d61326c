// SPDX-License-Identifier: Apache-2.0
// Detects the death of broker processes through one idle connection to each unfenced Kraft broker.
//
//   UNKNOWN --the broker itself answers at an advertised address--> REACHED
//   REACHED --the connection closes--> BROKEN: the same address is dialed again, with growing pauses
//   BROKEN  --a dial is refused--> REFUSED
//   BROKEN, REFUSED --the broker answers again--> REACHED
//
// An advertised address may lead elsewhere from this node, so a refusal counts only where this registration
// of the broker was reached before. A dying process may still accept a dial and then reset it, hence the
// retries. Stock brokers do not identify themselves in Metadata and are not watched. All calls on one loop.
#ifndef KRAFT_SERVER_CONNECTION_WATCH_H
#define KRAFT_SERVER_CONNECTION_WATCH_H

#include "core/base/node.h"
#include "core/metadata/image.h"

enum connection_state { CONNECTION_UNKNOWN, CONNECTION_REACHED, CONNECTION_BROKEN, CONNECTION_REFUSED };

struct watched_broker {
    broker_id id;                // whose
    broker_epoch epoch;          // of its registration
    enum connection_state state; // see above
    mono_us since;               // when the state was entered
};

struct connection_watch_opts {
    struct node_loop *loop;  // where everything happens
    node_id self;            // not watched
    struct slice cluster_id; // must outlive the watcher
    // A state changed. Must not call connection_watch_update or connection_watch_free.
    void (*changed)(void *data, const struct watched_broker *p);
    void *data;                                  // its first argument
    const struct dial_security *security;        // NULL: plaintext
    bool (*skips)(const struct image_broker *b); // another connection tells of this one; may be NULL
};

struct connection_watch *connection_watch_create(const struct connection_watch_opts *opts);
// Watches the brokers that are unfenced in this image, and no others.
void connection_watch_update(struct connection_watch *w, const struct image *image);
const struct watched_broker *connection_watch_broker(const struct connection_watch *w,
                                                     broker_id id); // NULL: not watched
void connection_watch_free(struct connection_watch *w);             // NULL is allowed

#endif
