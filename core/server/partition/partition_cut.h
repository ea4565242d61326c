// SPDX-License-Identifier: Apache-2.0
// The one way to cut a replica's log: for a follower, a mirror's failback and a resync from the remote tier.
//
// 1. The records that go into cutoff files are saved and synced, without the partition's lock. So is the
//    caller's report of their removal (partition_report.h).
// 2. The caller checks again that the cut is still wanted.
// 3. The log is cut. The partition's state, its waiting requests and a move between directories follow it.
// 4. Without the locks, the log directory's checkpoints are written if they are ahead of the log.
#ifndef KRAFT_SERVER_PARTITION_CUT_H
#define KRAFT_SERVER_PARTITION_CUT_H

#include "core/server/partition/partition.h"
#include "storage/aside/log_cutoff.h"

struct plog_anchor;

struct partition_cut {
    struct plog_cutoff cutoff;        // `now`, `offset` and `restart`; with `saves_cutoff` all inputs
    bool saves_cutoff;                // the removed records go into cutoff files
    const struct plog_anchor *anchor; // the log then restarts at this end of the remote tier; may be NULL
    partition_recheck *recheck;       // needed with `saves_cutoff`
    void *data;                       // for `recheck`

    bool was_tried;                                    // out: step 3 was reached, so the log may have changed
    log_offset old_start, old_high_watermark, old_end; // out: of the partition just before step 3
    bool needs_checkpoint;                             // out: for step 4
    struct log_dir *dir;                               // out: for step 4
};

// Steps 1 to 3, with the io_lock and the lock held. The log is loaded. The errors are those of `recheck` and
// of plog_truncate_to_cutoff; after a failure the state still matches the log.
int partition_cut_locked(struct partition *p, struct partition_cut *cut, struct wake_list *wl,
                         struct errmsg *why);
// Step 4, with no lock held, once the caller has reported what the cut has removed. Does nothing for a zeroed
// cut. Blocks.
void partition_cut_checkpoint(const struct partition_cut *cut);

#endif
