// SPDX-License-Identifier: Apache-2.0
// Writes a log directory's appends to the disk soon and in small pieces, and says when producers must wait.
//
// Left alone, the kernel writes gigabytes at once, and an append to one of those files blocks its data loop
// meanwhile. Here one thread per directory keeps a few MiB in flight and takes the partitions in turn:
//
//   not listed --STEP bytes--> waiting --EAGER bytes, old, or a large backlog--> due --written--> not listed
//
// After a rest the thread starts a second or two late, unless the backlog grows large, so that a short burst
// runs at the speed of memory.
//
// The backlog is what the listed partitions have not handed to the disk. Above the directory's limit, the
// partitions that hold more than their share of it are congested: their producers and fetchers pause.
// A failed write takes the directory offline. Any thread.
#ifndef KRAFT_SERVER_WRITE_BEHIND_H
#define KRAFT_SERVER_WRITE_BEHIND_H

#include <stdatomic.h>
#include "core/base/list.h"
#include "core/base/types.h"

#define WRITE_BEHIND_STEP_BYTES (32U << 10)   // counted at a time; less is not worth a write of its own
#define WRITE_BEHIND_EAGER_BYTES (256U << 10) // written at once
#define WRITE_BEHIND_PIECE_BYTES (2U << 20)   // of one partition in its turn
#define WRITE_BEHIND_WAIT_US 10000000         // for more bytes; the kernel steps in after 30 s
#define WRITE_BEHIND_BURST_US 1000000         // after a rest of this length, writing starts this much later
#define WRITE_BEHIND_RETRY_MS 10              // between two looks at a congested partition

struct broker_env;
struct log_dir;
struct partition;
struct write_behind;

// A partition's part. Changed under the partition's lock, except where noted.
struct write_behind_state {
    uint64_t unwritten;                 // bytes at the end of the log that were not handed to the disk
    _Atomic uint64_t counted;           // of them in the backlog
    struct write_behind *_Atomic queue; // where it is listed, which holds a reference; NULL: nowhere
    struct list_node link;              // under the queue's lock
    mono_us since;                      // when it began to wait; under the queue's lock
    atomic_bool due;                    // it does not wait any more; under the queue's lock
};

// The default limit of a directory. `machine_bytes` may be 0 for unknown.
uint64_t write_behind_default_limit(uint64_t machine_bytes, unsigned dirs_count);
struct write_behind *write_behind_create(struct broker_env *env, struct log_dir *dir);
void write_behind_destroy(struct write_behind *w); // after the pools have stopped; NULL allowed
// Starts the writes that have waited long enough. Returns the milliseconds until the next call.
unsigned write_behind_tick(struct write_behind *w);
uint64_t write_behind_backlog(const struct write_behind *w);

void write_behind_count_locked(struct partition *p); // for partition_appended_locked

// The partition's backlog in bytes if it is congested, else 0. A replica that is catching up is congested
// earlier, so that it does not push the backlog to where the others pause. Takes no lock.
uint64_t write_behind_congestion(const struct partition *p, bool catching_up);

#endif
