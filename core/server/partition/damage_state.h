// SPDX-License-Identifier: Apache-2.0
// What a partition remembers about suspected and known damage. Guarded by the partition's lock.
#ifndef KRAFT_SERVER_DAMAGE_STATE_H
#define KRAFT_SERVER_DAMAGE_STATE_H

#include "core/base/logline.h"
#include "core/base/types.h"

#define DAMAGE_READERS 4 // the consumers share one entry, the followers the others

// An offset that was sent to a reader.
struct repeated_read {
    log_offset offset; // the fetch offset
    uint32_t first_ms; // when it was first sent: the low bits of the wall clock
    uint32_t count;    // how often since then; 0: the entry is free
};

// How the repair of a replica stands. New damage or a new leader makes it REPAIR_EXPECTED again. The states
// from REPAIR_PARTIAL on say that the last attempt found no good copy of some range.
enum repair_state {
    REPAIR_NONE,          // no damage is known
    REPAIR_EXPECTED,      // no attempt has failed yet
    REPAIR_PARTIAL,       // the attempt patched something, so the next one may get further
    REPAIR_AWAITS_SOURCE, // it missed a replica that has not been away for long
    REPAIR_FAILED,
};

struct damage_state {
    struct repeated_read reads[DAMAGE_READERS]; // to notice a reader that gets no further
    mono_us quiet_until;                        // suspicions are ignored until then
    struct repair *repair; // the repairer's entry; used on its loop only, without the lock
    unsigned ranges;       // damaged ranges that were reported
    leader_epoch epoch;    // in which the repairer last heard of them
    bool suspected;        // a check is queued or running
    int32_t shrink_epoch;  // partition epoch in which a reassignment waits for a check of the log; 0 none
    enum repair_state state;

    struct given_up_range *given_up; // as the metadata has them; owned
    int32_t given_up_count;

    const char *full_resync; // why the follower waits for a full resync; NULL if it does not
    log_offset leader_start; // from where
    log_offset diverges_at;  // where a truncation would have cut, if the resync is in its place; else 0
    leader_epoch full_resync_epoch; // of that request
};

// The damage of a whole broker; any thread. See damage_stats for the figures.
struct damage_counts {
    struct damage_listener *listener; // NULL none
    struct log_limit log_limit;       // see damage_may_log
    _Atomic uint64_t found, repairs, bytes_copied;
    _Atomic int64_t damaged_replicas, unrepairable;
};

#endif
