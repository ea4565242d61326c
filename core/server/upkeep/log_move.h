// SPDX-License-Identifier: Apache-2.0
// The move of one replica to another log directory of the same broker (KIP-113).
//
// Each step copies some batches into a future log. Once that has caught up and is on disk, the last step
// holds the partition's lock, copies the rest, renames the future log into place and then retires the old
// log. A crash therefore leaves the old log, two equal logs or the new log.
#ifndef KRAFT_SERVER_LOG_MOVE_H
#define KRAFT_SERVER_LOG_MOVE_H

#include "core/server/partition/partition_priv.h"

struct log_move {
    struct move_progress progress; // what the partition points to

    // Used by the thread that runs the steps.
    struct replica_manager *manager; // whose
    struct partition *partition;     // one reference
    struct list_node link;           // in the mover's queue
    struct partition_log *future;    // NULL before the first step
    uint64_t unwritten;              // bytes at its end that were not handed to the disk
    bool caught_up;                  // the last step reached the end of the source
    bool read_failed;                // in the last step that read, and a check found no damage
};

enum log_move_status {
    LOG_MOVE_RUNNING, // step again
    LOG_MOVE_WAITING, // step again later
    LOG_MOVE_ENDED,   // completed, canceled or failed; the partition no longer points to it
};

// Copies about `max_bytes` and charges them to the throttle. With 0 it only starts, redirects or cancels the
// move. Blocks.
enum log_move_status log_move_step(struct log_move *move, size_t max_bytes);
void log_move_free(struct log_move *move); // leaves an unfinished future log on disk

#endif
