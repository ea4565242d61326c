// SPDX-License-Identifier: Apache-2.0
// The states of a mirrored partition, and the steps between them. mirrors.h stores it.
//
//   NONE --fence--> WAITING --follow--> COPY --promote--> PROMOTED --fence--> WAITING
//                      |                 ^-----discard------' ^
//                      '---------------promote----------------'
//
// Each `epoch` below is the leader epoch that the controller begins for the step.
#ifndef KRAFT_METADATA_MIRROR_MIRRORED_PARTITION_H
#define KRAFT_METADATA_MIRROR_MIRRORED_PARTITION_H

#include "core/metadata/mirror/mirror_history.h"

// The numbers of these three are stored.
enum mirror_mode {
    MIRROR_MODE_NONE,     // an ordinary partition
    MIRROR_MODE_WAITING,  // failback: read-only, until the source is promoted and names the cut
    MIRROR_MODE_COPY,     // read-only; its leader copies the source
    MIRROR_MODE_PROMOTED, // writable once its leader has written the fork
};
enum cut_kind {    // what the last cut sets aside
    CUT_OF_TAIL,   // records that the source lacks
    CUT_OF_DRILL,  // the writes of a drill
    CUT_OF_RECOPY, // an old copy
};
enum fork_kind {      // what was promoted
    FORK_OF_COPY,     // a copy, for good
    FORK_OF_DRILL,    // a copy, until a discard
    FORK_OF_ORIGINAL, // a partition that waited, so its log and its producers are its own
};

struct mirrored_partition {
    enum mirror_mode mode;
    struct mirror_history history;
    leader_epoch copied; // the source's last epoch of which it has copied records; -1 unknown
    struct slice stop;   // why it copies no more; empty if it is not stopped

    // The last cut since the fence; both numbers are -1 without one.
    enum cut_kind cut_kind;
    leader_epoch cut_epoch; // records of earlier epochs end at `cut_offset`
    log_offset cut_offset;
    bool cut_done; // a leader has made it

    // The promotion; both numbers are -1 unless the mode is PROMOTED.
    enum fork_kind fork_kind;
    leader_epoch fork_epoch; // the first epoch without copied records
    log_offset fork_offset;  // where it began; -1 until a leader has reported that
};

// One that no switch has touched. A copy was created by the peer, and any other partition here.
struct mirrored_partition mirrored_partition_new(enum mirror_mode mode);
void mirrored_partition_fence(struct mirrored_partition *p);
// `source` is the history as the source has it.
void mirrored_partition_follow(struct mirrored_partition *p, const struct mirror_history *source,
                               leader_epoch epoch, log_offset offset);
void mirrored_partition_promote(struct mirrored_partition *p, leader_epoch epoch, bool for_drill);
// Takes a leader's report of the fork, with `newest` for the history or 0. Its report of the cut comes first.
void mirrored_partition_fork_at(struct mirrored_partition *p, log_offset offset, time_ms newest);
// The partition must have been a copy, and must know its fork.
void mirrored_partition_discard(struct mirrored_partition *p, leader_epoch epoch);
void mirrored_partition_recopy(struct mirrored_partition *p, leader_epoch epoch);

#endif
