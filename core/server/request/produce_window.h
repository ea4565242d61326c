// SPDX-License-Identifier: Apache-2.0
// Limits a connection's unanswered acks=all produce requests by bytes and age.
//
// What a producer has in flight is how far the followers are behind. Without a limit, one fast producer would
// push a healthy follower out of the ISR. The window grows while requests are answered promptly and shrinks
// when they are not. A connection whose window is full, or whose oldest request is late, is not read. One
// request is always admitted, whatever its size.
#ifndef KRAFT_SERVER_PRODUCE_WINDOW_H
#define KRAFT_SERVER_PRODUCE_WINDOW_H

#include "core/base/list.h"
#include "core/base/types.h"

#define PRODUCE_WINDOW_BYTES_MIN (256u << 10) // small requests still share a round trip to the followers
#define PRODUCE_WINDOW_BYTES_FIRST (1u << 20) // of a new or idle connection: one follower fetch
#define PRODUCE_WINDOW_BYTES_MAX (16u << 20)  // fills a link of 10 Gbit/s at 13 ms
#define PRODUCE_WINDOW_LATE_US 500000         // above any healthy commit, far below replica.lag.time.max.ms

struct request;

struct produce_window {
    struct list requests; // produce_window_entry, oldest first
    size_t used;          // bytes of them
    size_t size;          // bytes at which the connection is paused
    mono_us last_answer;  // when a request last left
    bool paused;          // by this window
};

struct produce_window_entry {
    struct list_node link; // in the window
    size_t bytes;          // of the request
    mono_us since;         // when it entered
};

void produce_window_init(struct produce_window *w);
// Both run on the request's loop. The connection must not be gone.
void produce_window_enter(struct request *rq, struct produce_window_entry *e);
void produce_window_leave(struct request *rq, struct produce_window_entry *e);

#endif
