// SPDX-License-Identifier: Apache-2.0
// What the two clusters of a mirror plan share: what the operator has asked for so far.
#ifndef KRAFT_SIM_MIRROR_H
#define KRAFT_SIM_MIRROR_H

#include "tests/sim/sim.h"

#define SIM_MIRROR_SYNC_MS 12000 // in which topics, configs and group offsets follow
#define SIM_KEYS 64              // of a compacted topic
#define SIM_FIRST_WAVE "t0"      // the topic that a reversal may move ahead of the others

enum sim_writers {
    WRITERS_ALL,
    WRITERS_SOME, // the idempotent producers wait, as clients do that start after a promotion
    WRITERS_NONE,
};

struct sim_mirror {
    char name[2][8];             // of each site's newest mirror
    enum sim_writers writers[2]; // that are at work on each site
    int copy;                    // the site that has the newest mirror; -1 none
    bool copying;                // that mirror is not promoted
    int planned;                 // the site whose planned promotion was the last one asked for; -1 none
    bool fenced;                 // a failback has made its source read-only for it
    bool was_forced;             // some promotion was
    bool was_unfenced;           // some planned one had a writable source
    bool was_overruled;          // either of the two, and not only for a drill
    bool has_adopted;            // a broker has taken a damaged log for a restored copy
    bool failing_back;           // the operator is in a step that makes copies of a site's topics
    int64_t switch_id;           // for the next request
    int32_t deadline_ms;         // the same
    bool by_topic;               // the same: it covers only SIM_FIRST_WAVE
    unsigned cuts[2];            // partitions that failbacks have cut on each site
    uint64_t aborted_ms[2];      // when a discard last aborted a transaction there; 0 never
    bool finished;               // the writers have
    bool caught_up;              // and the copies have their records
    uint32_t transactions;       // begun so far on both sites
};

static inline bool sim_is_copying(const struct sim *s)
{
    return s->mirror && s->mirror->copying && s->mirror->copy == (int)s->site;
}

#endif
