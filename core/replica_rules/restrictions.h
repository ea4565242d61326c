// SPDX-License-Identifier: Apache-2.0
// What a replica may do: the kinds of work, and the table of restrictions that forbid them.
//
// partition_restrictions_locked finds the restrictions that hold. docs/internals/replication.md prints the
// table.
#ifndef KRAFT_REPLICA_RESTRICTIONS_H
#define KRAFT_REPLICA_RESTRICTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Bits. A request names all that it needs.
enum replica_work {
    WORK_LOAD = 1 << 0,    // load the log
    WORK_USE = 1 << 1,     // any other use of the log that has no kind of its own
    WORK_LEAD = 1 << 2,    // act as the leader: serve followers, change the ISR, answer for offsets
    WORK_FOLLOW = 1 << 3,  // copy the leader's log
    WORK_WRITE = 1 << 4,   // append anything as the leader, such as a mirror's batches
    WORK_MARK = 1 << 5,    // append a coordinator's transaction marker
    WORK_PRODUCE = 1 << 6, // append a client's batch
    WORK_CONSUME = 1 << 7, // serve a consumer
    WORK_MIRROR = 1 << 8,  // serve the mirror of another cluster
    WORK_REPAIR = 1 << 9,  // serve a replica that repairs itself
    WORK_TRIM = 1 << 10,   // DeleteRecords
    WORK_CLEAN = 1 << 11,  // retention, compaction and uploads to the remote tier
};
#define WORK_KINDS 12

// In the order of precedence: a request gets the error of the first restriction that forbids its work.
enum restriction_id {
    RESTRICTION_MOVED,
    RESTRICTION_DELETED,
    RESTRICTION_OFFLINE,
    RESTRICTION_OLDER_EPOCH,
    RESTRICTION_NEWER_EPOCH,
    RESTRICTION_NOT_LEADER,
    RESTRICTION_RESIGNED,
    RESTRICTION_RESTORED,
    RESTRICTION_LOW_EPOCH,
    RESTRICTION_CUTTING,
    RESTRICTION_TIER_RESYNC,
    RESTRICTION_UNLOADABLE,
    RESTRICTION_DRILL,
    RESTRICTION_MIRROR_COPY,
    RESTRICTION_DEMOTED,
    RESTRICTION_FORK_UNWRITTEN,
    RESTRICTION_FORK_UNSTORED,
    RESTRICTION_DRILL_TAIL,
    RESTRICTION_CUT_DUE,
    RESTRICTION_UNSETTLED,
    RESTRICTION_OUT_OF_SYNC,
    RESTRICTION_DIVERGED,
    RESTRICTION_FOREIGN,
    RESTRICTION_EMPTIED,
    RESTRICTION_COUNT,
};

typedef uint32_t restriction_set; // a bit for each id

static inline restriction_set restriction_if(enum restriction_id id, bool holds)
{
    return (restriction_set)holds << id;
}

static inline bool restriction_holds(restriction_set set, enum restriction_id id)
{
    return set >> id & 1;
}

struct restriction {
    const char *sentence; // about the replica
    unsigned forbids;     // enum replica_work bits
    int16_t error;        // enum kafka_error of the work that it forbids
    bool is_outage;       // `health` reports a leader for which it lasts
};
extern const struct restriction restrictions[RESTRICTION_COUNT];

// The first restriction in `set` that forbids any of `work`; NULL none.
static inline const struct restriction *restriction_against(restriction_set set, unsigned work)
{
    for (; set != 0; set &= set - 1)
        if (restrictions[__builtin_ctz(set)].forbids & work)
            return &restrictions[__builtin_ctz(set)];
    return NULL;
}

// The sentence of the first outage in `set`; NULL none.
const char *restriction_outage(restriction_set set);

#endif
