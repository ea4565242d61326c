// SPDX-License-Identifier: Apache-2.0
// Keeps an AwaitProbe request parked at one other broker, and replies to each probe with the next one.
//
// Dials again whenever the connection is lost, with growing pauses. All calls are made on one loop.
#ifndef KRAFT_SERVER_PROBE_LINE_H
#define KRAFT_SERVER_PROBE_LINE_H

#include "core/base/node.h"
#include "core/metadata/image.h"

struct probe_line;

enum probe_line_event {
    PROBE_LINE_HEARD,   // the observer has sent a probe
    PROBE_LINE_REFUSED, // its address, at which it had been reached, refuses connections
    PROBE_LINE_UP,      // it is connected, for the first time or again
    PROBE_LINE_BROKEN,  // that connection has ended, as it does when the process dies
};

struct probe_line_opts {
    struct node_loop *loop;                                 // where everything happens
    const struct dial_security *security;                   // NULL: plaintext
    struct slice cluster_id;                                // must outlive the line
    broker_id self;                                         // this broker
    broker_epoch epoch;                                     // its registration
    void (*event)(void *data, enum probe_line_event event); // must not close the line
    void *data;                                             // its first argument
};

// NULL if the observer advertises no listener that this broker can use.
struct probe_line *probe_line_open(const struct probe_line_opts *opts, const struct image_broker *observer);
// Replaces an established connection. After a network cut, a new one works sooner than TCP retransmits.
void probe_line_renew(struct probe_line *l);
int64_t probe_line_still_ms(const struct probe_line *l); // of the last probe; see the schema
void probe_line_close(struct probe_line *l);             // frees it; NULL is allowed

#endif
