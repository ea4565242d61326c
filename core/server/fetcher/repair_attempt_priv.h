// SPDX-License-Identifier: Apache-2.0
// The state of an attempt to repair a replica, which repair_attempt.c and repair_ranges.c share.
#ifndef KRAFT_SERVER_REPAIR_ATTEMPT_PRIV_H
#define KRAFT_SERVER_REPAIR_ATTEMPT_PRIV_H

#include "core/replica_rules/divergence.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/fetcher/repair_attempt.h"
#include "storage/repair/log_patch.h"

#define UNCOMMITTED_FAILURES 2 // about 1.5 s for the high watermark to pass a range

struct other_replica {
    broker_id id;                     // another replica
    bool unreachable;                 // it is not asked again in this attempt
    struct repair_source_state state; // as it has last told
    log_offset agreed;                // its history agrees at most up to here; found once for each range
};

// Each range is copied, or else mended. The survey follows the last range.
enum repair_phase {
    PHASE_COPY,    // the sources' batches replace the range from its start
    PHASE_MEND,    // single good batches replace the bad ones, also from among a source's own damage
    PHASE_COMPARE, // the leader is asked whether it has the end of this log, unless a fetch has shown that
    PHASE_SURVEY,  // the leader's log is read before a full resync
};

struct repair_attempt {
    struct partition *partition;
    struct repair_history *history; // of the attempts before
    struct other_replica *sources;  // in the order of asking; NULL before the first step
    int32_t sources_count;
    int32_t asked;               // index of the current source
    enum repair_phase phase;     // what the fetches are for
    broker_id leader;            // at the first step; -1 none
    leader_epoch epoch;          // at the first step
    log_offset cursor;           // the ranges that end at or below it have been tried
    struct plog_damage damage;   // the current range
    struct repair_range range;   // the same, for the rules
    struct plog_patch *patch;    // of that range; NULL if it is not committed
    uint64_t bytes;              // added to it
    int32_t copy_from;           // index of the first source that may still be copied from
    int32_t first_source;        // index of the source of the patch's first batch
    log_offset source_purged;    // its purged_below, while all batches are its own; or REPAIR_PURGED_UNKNOWN
    struct repair_survey survey; // of the leader's log
    struct epoch_end own_end;    // of this log, as the comparison names it
    leader_epoch shared_epoch; // the last one of this log, once the leader is known to have its end; else -1
    bool gives_up;             // the patch makes a gap of some offsets
    bool unsafe;               // a source's batches for the range could revive records
    bool must_restore;         // some of them are in the patch
    bool wants_whole_copy;     // some range could not be patched safely
    bool patched;              // some range has shrunk or gone
    bool awaits_source;        // a source was not ready, and may have a good copy
    bool postponed;            // something is about to change that may make the repair possible
    struct errmsg why;         // the last reason for not patching
};

mono_us repair__now(const struct repair_attempt *a);
bool repair__follows_locked(const struct repair_attempt *a);
struct repair_command repair__cut(struct repair_attempt *a, struct follower_action action);
// Begins the survey after the last range, or ends the attempt if the follower needs no full resync.
struct repair_command repair__begin_survey(struct repair_attempt *a);

// Goes on with the current source, the next one, or the next range.
struct repair_command repair__ask_next(struct repair_attempt *a);
// `r` is NULL if the source is not reachable.
struct repair_command repair__take_response(struct repair_attempt *a, const struct repair_response *r);

#endif
