// SPDX-License-Identifier: Apache-2.0
// What partition_mirror.c and partition_mirror_cut.c share.
#ifndef KRAFT_SERVER_PARTITION_MIRROR_PRIV_H
#define KRAFT_SERVER_PARTITION_MIRROR_PRIV_H

#include "core/server/partition/partition_cut.h"
#include "core/server/partition/mirror/partition_mirror.h"

struct partition_mirror {
    struct mirrored_partition role; // without its stop
    bool forked;                    // the log has had the whole fork since this replica began to lead
    time_ms newest;                 // for the history, as it was before `forked` was set
    struct mirror_progress progress;
    int64_t copied_bytes;
    unsigned aborted_count;
    struct plog_aborted aborted[]; // room for MIRROR_TRANSACTIONS_MAX once there is one
};

// ---- partition_mirror.c

// Where the records of `epoch` and later ones begin, or the log start if that has passed them.
log_offset partition_mirror__start_of_epoch(const struct partition *p, leader_epoch epoch);

// One blocking operation of the leader on a mirrored log.
struct mirror_op {
    struct partition *p;
    leader_epoch epoch;    // in which the replica must lead
    enum mirror_mode mode; // that the partition must have
    time_ms now;
    struct wake_list wl;      // sent at the end
    struct partition_cut cut; // zeroed unless the operation has cut the log
};
// A partition_recheck of a mirror_op: ERR_NOTLEADER unless its epoch and mode hold.
int partition_mirror__recheck(void *op, struct errmsg *why);
// Loads the log and checks as above. Takes both locks, also if it fails.
int partition_mirror__begin(struct mirror_op *op, struct errmsg *why);
// Releases both locks, and returns `err`.
int partition_mirror__end(struct mirror_op *op, int err);

// ---- partition_mirror_cut.c

bool partition_mirror__is_cut_due(const struct partition *p);
bool partition_mirror__may_be_repaired_locked(const struct partition *p);
// *batch is by mem_alloc, and empty if the local log has nothing below `end`. Releases the lock meanwhile.
int partition_mirror__read_before_locked(struct partition *p, log_offset end, struct slice *batch,
                                         struct errmsg *why);
// Does nothing if no cut is due. Releases the lock meanwhile.
int partition_mirror__cut_locked(struct mirror_op *op, struct errmsg *why);

#endif
