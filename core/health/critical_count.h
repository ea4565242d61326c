// SPDX-License-Identifier: Apache-2.0
// The number of a node's critical problems. A user without Describe on the cluster learns whether it is 0.
//
// It is counted at most once a second, so that such a user cannot keep a node busy.
#ifndef KRAFT_HEALTH_CRITICAL_COUNT_H
#define KRAFT_HEALTH_CRITICAL_COUNT_H

#include <stdatomic.h>

#include "core/base/types.h"

#define CRITICAL_COUNT_LIFE_US 1000000

// Zero at first. Any thread.
struct critical_count {
    _Atomic mono_us expires;
    _Atomic int64_t count;
};

// True for one caller, who then stores a new count.
static inline bool critical_count_renew(struct critical_count *c, mono_us now)
{
    mono_us expires = c->expires;
    return now >= expires &&
           atomic_compare_exchange_strong(&c->expires, &expires, now + CRITICAL_COUNT_LIFE_US);
}

#endif
