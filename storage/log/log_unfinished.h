// SPDX-License-Identifier: Apache-2.0
// Tells the end of a log that a power cut has left unfinished from one that may have cost records.
//
// The *tail* is all that follows a log's last good batch: the rest of its segment, and the later segments. A
// log that is synced through the journal leaves its segments in the page cache, so one power cut gives
// thousands of logs a tail. Saving each would cost syncs, and would call a person to files that hold nothing
// of value. So a tail above the recovery point is an *unfinished write*, and simply removed, in two cases:
//
//  - The journal continues the log where the tail begins, and has every whole batch of the tail.
//  - The log has a valid durability flag, so it has acknowledged nothing that is neither flushed nor in the
//    journal. The tail has no whole batch, and looks like the work of a power cut: it is short, or a sector
//    of it is zeros.
//
// The recovery point on the disk can lag by LOG_SYNCED_EVERY_MS. Any other tail may therefore be damage to
// acknowledged records, and so may every tail beside a damaged journal. Those are saved and reported.
#ifndef KRAFT_STORAGE_LOG_UNFINISHED_H
#define KRAFT_STORAGE_LOG_UNFINISHED_H

#include "storage/log/log.h"

struct log_tail_start {
    unsigned segment;   // index of the one that has the last good batch, or is the first to be read
    uint64_t pos;       // of the tail in that segment; its size if only later segments follow
    log_offset next;    // offset after the last good batch
    leader_epoch epoch; // of that batch; -1 not known
    bool is_short;      // bytes are missing at `pos`
};

// Both are for a recovery. Slow.
bool plog__is_unfinished(struct partition_log *log, const struct log_tail_start *tail);
// Removes the tail without a sync. The next append or flush syncs it, unless the replay has done so.
int plog__remove_unfinished(struct partition_log *log, const struct log_tail_start *tail, struct errmsg *msg);

#endif
