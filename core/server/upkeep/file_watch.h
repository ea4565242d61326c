// SPDX-License-Identifier: Apache-2.0
// Looks for files that were deleted under the running broker (storage/log/log_deleted_files.h).
//
// An open segment is written back. Any other becomes damage, which is repaired from another replica or
// reported. What can be neither is a problem that `kraft-admin health` lists.
#ifndef KRAFT_SERVER_FILE_WATCH_H
#define KRAFT_SERVER_FILE_WATCH_H

#include "core/server/partition/partition.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/log/log_deleted_files.h"

struct replica_manager;

struct file_watch {
    struct replica_manager *manager;
    struct task_class class; // of `task` alone
    struct task task;
    time_ms opened;          // when the logs were
    struct partition **left; // in this pass, with a reference each
    size_t left_count, left_cap;
    size_t step_replicas; // that each step of this pass visits
};

// `pool` is the scrubber's. Its one thread makes all reviews.
void file_watch_init(struct file_watch *w, struct replica_manager *m, struct node_pool *pool);
void file_watch_start(struct file_watch *w); // on the first data loop
void file_watch_fini(struct file_watch *w);  // after the loops and pools have ended

// Reviews one replica now, on that pool. `why` is set unless its files are present.
enum plog_files file_watch_review(struct partition *p, struct errmsg *why);
// Calls `each` for the replicas whose files were not present at their last review. Any thread.
typedef void file_watch_each(void *data, struct uuid topic_id, partition_id index, enum plog_files files);
void file_watch_list(struct replica_manager *m, file_watch_each *each, void *data);

#endif
