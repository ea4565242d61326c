// SPDX-License-Identifier: Apache-2.0
// What partition_mirror.c and partition_mirror_cut.c share.
#ifndef KRAFT_SERVER_PARTITION_MIRROR_PRIV_H
#define KRAFT_SERVER_PARTITION_MIRROR_PRIV_H

#include "core/server/partition/partition_mirror.h"

struct partition_mirror {
    struct mirrored_partition role; // without its stop
    bool forked;                    // the log has had the whole fork since this replica began to lead
    struct mirror_progress progress;
    int64_t copied_bytes;
    unsigned aborted_count;
    struct plog_aborted aborted[]; // room for MIRROR_TRANSACTIONS_MAX once there is one
};

// ---- partition_mirror.c

// Where the records of `epoch` and later ones begin, or the log start if that has passed them.
log_offset partition_mirror__start_of_epoch(struct partition *p, leader_epoch epoch);
// ERR_NOTLEADER unless this replica leads in `epoch` and has that mode.
int partition_mirror__check_locked(struct partition *p, leader_epoch epoch, enum mirror_mode mode,
                                   struct errmsg *why);
// Loads the log and checks as above. Takes both locks, also if it fails.
int partition_mirror__begin(struct partition *p, leader_epoch epoch, enum mirror_mode mode,
                            struct errmsg *why);
// Releases both locks, and returns `err`.
int partition_mirror__end(struct partition *p, int err, struct wake_list *wl);
void partition_mirror__adopt_log_locked(struct partition *p, time_ms now, struct wake_list *wl);

// ---- partition_mirror_cut.c

bool partition_mirror__is_cut_due(struct partition *p);
bool partition_mirror__may_be_repaired_locked(const struct partition *p);
// Does nothing if no cut is due. Releases the lock meanwhile.
int partition_mirror__cut_locked(struct partition *p, leader_epoch epoch, time_ms now, struct wake_list *wl,
                                 struct errmsg *why);
int partition_mirror__end_after_cut(struct partition *p, bool was_cut, int err, struct wake_list *wl);

#endif
