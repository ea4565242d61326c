// SPDX-License-Identifier: Apache-2.0
// How a replica's log relates to the remote tier of its partition, as pure functions.
//
// The tier holds committed records, and only a failback lowers its end. So where the two disagree the tier
// wins.
#ifndef KRAFT_REPLICA_TIER_REMOTE_FIT_H
#define KRAFT_REPLICA_TIER_REMOTE_FIT_H

#include "core/protocol/remote_head.h"
#include "core/replica_rules/follower.h"

struct local_log {
    log_offset log_start, local_start, log_end;
    leader_epoch epoch;    // of the offset in front of the remote end; -1 not known
    bool has_prefix;       // it has the state of the records in front of its local start
    bool precedes_cut;     // all its records are older than a mirror's cut at or above the remote end
    int64_t bytes;         // of its segments
    int64_t segment_bytes; // of the topic
};

enum remote_fit {
    REMOTE_FITS,       // it continues the tier
    REMOTE_BEHIND,     // it ends below the remote end
    REMOTE_DIVERGED,   // it has other records at the remote end
    REMOTE_UNANCHORED, // it is empty, and lacks the producers and epochs of the records in front of it
    REMOTE_CUT_OFF,    // it has left records to the store that a failback has taken off the tier
};
enum remote_fit remote_fit_of(const struct local_log *log, const struct remote_head *head);

enum remote_restart remote_restart_of(const struct local_log *log, const struct remote_head *head,
                                      bool in_sync);

#endif
