// SPDX-License-Identifier: Apache-2.0
// The state of an attempt to repair a replica, which repair_attempt.c and repair_ranges.c share.
#ifndef KRAFT_SERVER_REPAIR_ATTEMPT_PRIV_H
#define KRAFT_SERVER_REPAIR_ATTEMPT_PRIV_H

#include "core/server/partition/partition_damage.h"
#include "core/server/replication/repair_attempt.h"
#include "storage/repair/log_patch.h"

#define UNCOMMITTED_FAILURES 2 // about 1.5 s for the high watermark to pass a range

struct other_replica {
    broker_id id;            // another replica
    bool unreachable;        // it is not asked again in this attempt
    log_offset first_stored; // as it has told; -1 unknown
};

// A range is asked of every source in each pass that can help, in this order.
enum repair_pass {
    PASS_LAST_EPOCH,       // a source must have the epoch in which the range ends
    PASS_NEXT_EPOCH,       // or the one behind the range
    PASS_EACH_EPOCH,       // or that of the next offset, which vouches only for its own batches
    PASS_REST,             // what that has left, by the epoch behind the range
    PASS_ONE_SOURCE,       // the beginning of a purged log, all of it from one source
    PASS_ONE_SOURCE_NEXT,  // the same, by the epoch behind the range
    PASS_MEND_EACH_EPOCH,  // single good batches, also from among a source's own damage
    PASS_MEND_LATER_EPOCH, // the same, by the epoch behind the range or else its last
    PASS_NONE
};

struct repair_attempt {
    struct partition *partition;    // whose
    struct repair_history *history; // of the attempts before
    struct other_replica *sources;  // in the order of asking; NULL before the first step
    int32_t sources_count;          // number of them
    int32_t asked;                  // index of the current source
    leader_epoch asked_epoch;       // that it must have
    enum repair_pass pass;          // over the sources
    broker_id leader;               // at the first step; -1 none
    leader_epoch epoch;             // at the first step
    log_offset cursor;              // the ranges that end at or below it have been tried
    struct plog_damage damage;      // the current range
    struct repair_range range;      // the same, for the rules
    leader_epoch first_epoch;       // in which it begins
    struct plog_patch *patch;       // of that range; NULL if it is not committed
    uint64_t bytes;                 // added to it
    log_offset source_purged;       // in PASS_ONE_SOURCE: what its source has told with the first of them
    bool gives_up;                  // it makes a gap of some offsets
    struct repair_survey survey;    // of the leader's log
    bool diverged;         // a source lacks the epoch in which the range ends, or that proves too little
    bool unsafe;           // a source's batches for it could revive records
    bool must_restore;     // some of them are in the patch
    bool source_damaged;   // a source may have batches of it inside its own damage
    bool wants_whole_copy; // some range could not be patched safely
    bool patched;          // some range has shrunk or gone
    bool awaits_source;    // a source was not ready, and may have a good copy
    bool surveying;        // the ranges are done, and the leader's log is being read
    bool postponed;        // something is about to change that may make the repair possible
    struct errmsg why;     // the last reason for not patching
};

mono_us repair__now(const struct repair_attempt *a);
bool repair__follows_locked(const struct repair_attempt *a);
struct repair_command repair__cut(struct repair_attempt *a, struct follower_action action);
// After the last range. Ends the attempt unless the follower must start over.
struct repair_command repair__begin_survey(struct repair_attempt *a);

// Goes on with the current source, the next one, or the next range.
struct repair_command repair__ask_next(struct repair_attempt *a);
// `r` is NULL if the source is not reachable.
struct repair_command repair__take_response(struct repair_attempt *a, const struct repair_response *r);

#endif
