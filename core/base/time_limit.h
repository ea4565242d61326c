// SPDX-License-Identifier: Apache-2.0
// A time limit for a peer, which stands still while this node keeps that peer waiting.
#ifndef KRAFT_BASE_TIME_LIMIT_H
#define KRAFT_BASE_TIME_LIMIT_H

#include "core/base/node.h"

// It begins held, with `left_us` set.
struct time_limit {
    mono_us left_us; // when it was last held
    mono_us due;     // while it runs
};

// Stops `timer`, or starts it for the time that is left. The two alternate.
static inline void time_limit_hold(struct time_limit *l, struct node_loop *loop, struct node_timer *timer,
                                   bool held)
{
    mono_us now = node_now(loop);
    if (held) {
        l->left_us = l->due > now ? l->due - now : 0;
        node_timer_stop(loop, timer);
    } else {
        l->due = now + l->left_us;
        node_timer_start(loop, timer, l->left_us / 1000);
    }
}

#endif
