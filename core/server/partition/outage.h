// SPDX-License-Identifier: Apache-2.0
// How long something has kept failing. Its owner provides the lock.
#ifndef KRAFT_SERVER_OUTAGE_H
#define KRAFT_SERVER_OUTAGE_H

#include "core/base/types.h"

#define OUTAGE_GRACE_US 5000000   // what a restart, an election or a move causes is over sooner
#define OUTAGE_MEMORY_US 60000000 // an outage that nobody has met for this long is taken to be over

// Zeroed while all is well.
struct outage {
    mono_us first, last; // failures
};

static inline bool outage_is_recent(const struct outage *o, mono_us now)
{
    return o->last != 0 && now < o->last + OUTAGE_MEMORY_US;
}

static inline void outage_note(struct outage *o, mono_us now)
{
    if (!outage_is_recent(o, now))
        o->first = now;
    o->last = now;
}

// For how long it has been seen to fail; 0 if it is over.
static inline mono_us outage_length(const struct outage *o, mono_us now)
{
    return outage_is_recent(o, now) ? o->last - o->first : 0;
}

#endif
