// SPDX-License-Identifier: Apache-2.0
// Brings many small partitions to a goal of a restore with one request each, and lets those requests overlap.
//
// The first write to a log waits for several syncs, which one partition after the other would each pay. This
// way handles only the usual case and prints nothing. What it has not reached is left to
// restore_send_partition, which goes on from wherever the log ends.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_SEND_TOGETHER_H
#define KRAFT_TOOLS_ADMIN_BACKUP_SEND_TOGETHER_H

#include "tools/kraft-admin/backup/restore_job.h"

#define SEND_TOGETHER_MAX 512

struct queued_partition {
    struct restore_job *job;
    partition_id index;
    struct strbuf batches; // its first ones, or all
    bool is_whole;         // its request reaches the goal
    enum { QUEUED_DUE, QUEUED_REACHED, QUEUED_LEFT } state;
};

// Start with `a` and `goal`.
struct send_queue {
    struct admin *a;
    enum restore_goal goal;
    struct queued_partition at[SEND_TOGETHER_MAX];
    size_t count, bytes;
};

// Never waits for the store. False: run the queue now, because it is full or this partition needs more.
bool send_together_add(struct send_queue *q, struct restore_job *job, partition_id index);
// Leaves no partition due, and frees the batches. The caller reads the states, and then zeroes `count`.
void send_together_run(struct send_queue *q);

#endif
