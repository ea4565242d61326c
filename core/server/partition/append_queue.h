// SPDX-License-Identifier: Apache-2.0
// The batches of one partition that wait for a pool, and how their loop takes them back if the disk hangs.
//
// The pool's job touches a batch only under the partition's lock, and releases that lock while it waits for
// the disk. So a batch that the loop has taken back without an outcome is never written.
#ifndef KRAFT_SERVER_APPEND_QUEUE_H
#define KRAFT_SERVER_APPEND_QUEUE_H

#include "core/server/partition/partition.h"

// While a job runs, the partition's lock guards `running`, `rest` and their batches.
struct append_queue {
    struct append_entry *running;        // the job's batches
    struct append_entry *rest;           // the first of them without an outcome; NULL none
    struct append_entry *queued, **last; // batches for the next job, and the end of that list
};

// Takes out the batches whose deadline has passed, or all if the replica no longer leads, and returns them in
// order. Those without an outcome are refused. It takes none while the partition's lock is busy, since the
// job may be in the middle of a write.
struct append_entry *append_queue_withdraw(struct append_queue *q, struct partition *p, mono_us now);

#endif
