// SPDX-License-Identifier: Apache-2.0
// Takes the logs of removed replicas off their disks, or keeps them for an undo, on each directory's own
// pool.
//
// The thread that applies images only queues them, so no leadership waits for a deletion. A batch goes so:
//
// 1. The high watermarks are cleared in the checkpoint, which knows a log only by its name. Otherwise a later
//    topic of that name would look lost after a crash.
// 2. Each log is closed and renamed.
// 3. The directory is synced, and the names are free.
//
// Until then no replica of such a name is created. After a crash, the start finds the logs still in place.
#ifndef KRAFT_SERVER_REPLICA_MANAGER_REPLICA_RETIREMENT_H
#define KRAFT_SERVER_REPLICA_MANAGER_REPLICA_RETIREMENT_H

#include "core/base/log_loss.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/undo/kept_log.h"

struct partition_log;

// Whether a deleted topic's log is kept for an undo.
struct keeping {
    log_offset event;   // -1: it is not
    broker_epoch epoch; // this broker's registration at that event
};

struct retirement {
    struct partition
        *partition; // marked as deleted. NULL: it was never created here, and is kept as it began
    struct uuid topic_id;
    struct slice topic;
    partition_id index;
    struct keeping keeping;
    const char *why_stray;        // the line to log if the log is only set aside; constant
    struct kept_log_name untaken; // the log that such a one began with; without a topic, it began empty
};

void replica_retirements_init(struct replica_manager *m);
void replica_retirements_fini(struct replica_manager *m); // retires the rest; after the pools have ended

// For the thread that applies images. `dir` is online.
void replica_retire_later(struct replica_manager *m, struct log_dir *dir, const struct retirement *r);
void replica_retirements_start(struct replica_manager *m); // of those queued so far
// Step 2 at once, for a replica that has no working directory.
void replica_retire_now(struct replica_manager *m, const struct retirement *r);

// Any thread. What waits for a directory that is offline does not count.
bool replica_is_retiring(struct replica_manager *m, struct slice topic, partition_id index);
log_offset
replica_retired_up_to(struct replica_manager *m); // no log of an event up to it waits; may be INT64_MAX

// replica_undo.c: keeps the log, and frees it. False: it is not kept, and still the caller's.
bool replica_keep_log(struct replica_manager *m, struct keeping keeping, struct partition_log *log,
                      log_offset watermark, struct log_loss loss);

#endif
