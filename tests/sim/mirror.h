// SPDX-License-Identifier: Apache-2.0
// What the two clusters of a mirror plan share: what the operator has asked for so far.
#ifndef KRAFT_SIM_MIRROR_H
#define KRAFT_SIM_MIRROR_H

#include "tests/sim/sim.h"

#define SIM_MIRROR_SYNC_MS 12000 // in which topics, configs and group offsets follow
#define SIM_KEYS 64              // of a compacted topic
#define SIM_FIRST_WAVE "t0"      // the topic that a reversal may move ahead of the others

#define SIM_MIRRORED_TOPICS "t[0-9]"

static inline bool sim_mirror_selects(struct slice topic)
{
    return topic.len == 2 && topic.data[0] == 't';
}

struct ledger_loss;

enum sim_writers {
    WRITERS_ALL,
    WRITERS_SOME, // the idempotent producers wait, as clients do that start after a promotion
    WRITERS_NONE,
};

// The two sites' logs of one partition may differ from a promotion without a fence until the next cut.
struct mirror_split {
    struct mirror_split *next; // an earlier one
    char topic[32];
    int32_t partition;
    enum excuse why;     // the kind of that promotion
    log_offset from;     // the lowest fork or cut; 0 while a fork is not known
    log_offset forks[2]; // of each site; INT64_MAX: it was not promoted
    log_offset tails[2]; // where a site's earlier tail has stayed in spite of its cut; INT64_MAX: none has
    uint64_t promoted_ms[2];       // when each site was; 0: it was not
    uint64_t promised_until_ms;    // what was acknowledged before this time is on both
    const struct ledger_loss *cut; // that has ended it; NULL: none yet
    unsigned cut_site;
    uint64_t cut_made_ms; // when a leader was known to have made it; 0: none is
};

static inline bool mirror_split_is_of(const struct mirror_split *split, const char *topic, int32_t partition)
{
    return split->partition == partition && strcmp(split->topic, topic) == 0;
}

struct sim_mirror {
    char name[2][8];             // of each site's newest mirror
    enum sim_writers writers[2]; // that are at work on each site
    bool has_workers[2];         // the share group may have members there
    int copy;                    // the site that has the newest mirror; -1 none
    bool copying;                // that mirror is not promoted
    int planned;                 // the site whose planned promotion was the last one asked for; -1 none
    bool fenced;                 // a failback has made its source read-only for it
    uint64_t planned_ms;         // when the operator began to ask for it
    struct mirror_split *splits; // newest first
    bool stopped[2][PLAN_TXN_PARTITIONS]; // which copies of the transactional topic have stopped on each site
    uint64_t adopted_ms; // when a broker last took a damaged log for a restored copy; 0 never
    bool failing_back;   // the operator is in a step that makes copies of a site's topics
    int64_t switch_id;   // for the next request
    int32_t deadline_ms; // the same
    bool by_topic;       // the same: it covers only SIM_FIRST_WAVE

    uint64_t aborted_ms[2]; // when a discard last aborted a transaction there; 0 never
    bool finished;          // the writers have
    bool caught_up;         // and the copies have their records
    uint32_t transactions;  // begun so far on both sites
};

static inline bool sim_is_copying(const struct sim *s)
{
    return s->mirror && s->mirror->copying && s->mirror->copy == (int)s->site;
}

#endif
