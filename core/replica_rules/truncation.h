// SPDX-License-Identifier: Apache-2.0
// Plans how a follower cuts its log to match its leader's: where, what it saves first, and what it reports.
//
// Pure. core/server/partition/partition_truncate.c gathers the facts and carries the plan out.
#ifndef KRAFT_REPLICA_TRUNCATION_H
#define KRAFT_REPLICA_TRUNCATION_H

#include "core/replica_rules/follower.h"
#include "core/replica_rules/unacknowledged_tail.h"

// A failback, the end of a drill or a new copy cuts every replica of a mirrored partition on purpose.
struct mirror_cut {
    bool is_due;     // this replica has yet to make it
    bool ends_drill; // it removes only the writes of a drill
    log_offset offset;
};

// What a follower knows of itself.
struct truncation_facts {
    log_offset log_start, high_watermark, log_end;
    log_offset epoch_end; // where the newest epoch that is not above the action's ends in this log; -1 none
    bool in_isr;
    bool start_is_unchecked;                   // it has not fetched since its broker started
    struct unacknowledged_tail unacknowledged; // of its own last leadership

    bool is_compacted;
    log_offset reach;         // compaction has removed records only in favour of others below this offset
    leader_epoch whole_since; // every leader after this epoch had all committed records

    bool has_diverged;         // it or its leader was restored from a copy, so none of its records counts
    bool divergence_is_listed; // the controller waits for the report that it has set its log aside
    log_offset postponed_cut;  // of a truncation that has become this full resync; 0 none
    struct mirror_cut mirror_cut;
};

enum truncation_step {
    TRUNCATION_CUT,            // remove the records from `offset` on
    TRUNCATION_RESTART,        // empty the log, and let it begin at `offset`
    TRUNCATION_SET_ASIDE,      // the same for a diverged log, whose records below `offset` are saved too
    TRUNCATION_REQUEST_RESYNC, // change nothing: a cut at `offset` would not be enough
};

// Whether the removed records are saved in cutoff files, and under which reason (storage/aside/cutoff.h).
enum truncation_cutoff {
    TRUNCATION_DROPS,
    TRUNCATION_SAVES_REPLACED,    // the leader has these offsets
    TRUNCATION_SAVES_UNCONFIRMED, // the leader lacks them, and that is not known to be a loss
    TRUNCATION_SAVES_COMMITTED,   // the leader lacks them, and some are below the high watermark
    TRUNCATION_SAVES_FOR_MIRROR,  // the kind of the mirror's cut gives the reason
};

struct truncation_plan {
    enum truncation_step step;
    log_offset offset;
    enum truncation_cutoff cutoff;
    // The committed records from here to the high watermark go, and the controller must learn that; -1 none.
    log_offset lost_from;
};

// `a` is a FOLLOWER_TRUNCATE or a FOLLOWER_RESTART that was decided at `at`.
struct truncation_plan truncation_plan(const struct truncation_facts *f, const struct follower_position *at,
                                       const struct follower_action *a);
// Kafka's part of that: where a FOLLOWER_TRUNCATE cuts. `epoch_end` is as in the facts.
log_offset truncation_offset(const struct follower_position *at, const struct follower_action *a,
                             log_offset epoch_end);
// Whether the partition loses committed records if the action leaves this log ending at `new_end`.
bool truncation_loses_committed(const struct truncation_facts *f, const struct follower_action *a,
                                log_offset new_end);

#endif
