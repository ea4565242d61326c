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
#ifndef KRAFT_SERVER_BROKER_PRESENCE_H
#define KRAFT_SERVER_BROKER_PRESENCE_H

#include "core/base/node.h"
#include "core/metadata/image.h"

enum presence_state { PRESENCE_UNKNOWN, PRESENCE_REACHED, PRESENCE_BROKEN, PRESENCE_REFUSED };

struct presence {
    broker_id id;              // whose
    broker_epoch epoch;        // of its registration
    enum presence_state state; // see above
    mono_us since;             // when the state was entered
};

struct broker_presence_opts {
    struct node_loop *loop;  // where everything happens
    node_id self;            // not watched
    struct slice cluster_id; // must outlive the watcher
    // A state changed. Must not call broker_presence_update or broker_presence_free.
    void (*changed)(void *data, const struct presence *p);
    void *data;                                  // its first argument
    const struct dial_security *security;        // NULL: plaintext
    bool (*skips)(const struct image_broker *b); // another connection tells of this one; may be NULL
};

struct broker_presence *broker_presence_create(const struct broker_presence_opts *opts);
// Watches the brokers that are unfenced in this image, and no others.
void broker_presence_update(struct broker_presence *w, const struct image *image);
const struct presence *broker_presence_of(const struct broker_presence *w, broker_id id); // NULL: not watched
void broker_presence_free(struct broker_presence *w);                                     // NULL is allowed

#endif
