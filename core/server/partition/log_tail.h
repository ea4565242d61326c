// SPDX-License-Identifier: Apache-2.0
// A replica's copy of its newest batches, for the followers, consumers and share groups that read at its end.
//
// They ask for exactly these batches a moment after they were written, and memory saves each of them two or
// three system calls. It is only a cache: whatever it lacks is read from the log. It is valid while it ends
// where the log does, and nothing was removed from the log or replaced in it since it began.
//
// A tail is as long as its readers have needed lately. It goes once nobody reads it, or nothing has been
// appended for a sweep. The partition's lock guards it.
#ifndef KRAFT_SERVER_LOG_TAIL_H
#define KRAFT_SERVER_LOG_TAIL_H

#include <stdatomic.h>
#include "core/base/budget.h"
#include "core/base/rope.h"
#include "core/base/thread_slot.h"
#include "storage/log/log.h"

#define LOG_TAIL_APPEND_BYTES_MAX (64U << 10) // above it the system calls matter less than the copy
#define LOG_TAIL_SWEEP_MS 1000

struct log_tail {
    struct chunk *chunk;      // whole batches; NULL none. Responses share it
    uint32_t len;             // bytes used; they never change
    uint32_t recent;          // position of the batch at which the last read began
    uint32_t keep;            // bytes that a new chunk takes over from a full one
    bool is_read;             // somebody has asked for the log's end since the chunk began
    bool is_fresh;            // it was appended to since the last sweep
    bool is_listed;           // for the sweep
    struct log_tail *next;    // in that list
    log_offset end;           // after the last batch
    uint64_t generation;      // of the log
    _Atomic int64_t *counted; // where `chunk` is counted
};

// The bytes of all tails of a broker, counted for each loop that appends. The loops share the limit evenly.
struct log_tails {
    int64_t loop_bytes_max;
    struct budget_share *budget;       // may be NULL
    int64_t charged;                   // to it, at the last sweep
    _Atomic(struct log_tail *) listed; // those that may hold memory; each keeps its partition referenced
    struct slot_counter of[THREAD_SLOTS];
};

void log_tails_init(struct log_tails *all, unsigned loops, struct budget_share *budget);
// Brings the budget up to date, and returns whether a sweep has anything to visit. One thread at a time.
bool log_tails_charge(struct log_tails *all);

// Call it after these batches have been appended to `log`. A piece may have several.
void log_tail_append(struct log_tail *t, struct log_tails *all, const struct partition_log *log,
                     const struct slice *pieces, unsigned count);
// Like plog_read, for a range of t->chunk. False: the log must be read.
bool log_tail_read(struct log_tail *t, const struct partition_log *log, const struct plog_read_args *args,
                   struct plog_range *out);
// A reader has reached the end of the log, with `bytes` that the tail did not have.
void log_tail_note_reader(struct log_tail *t, size_t bytes);
void log_tails_list(struct log_tails *all, struct log_tail *t); // for the next sweep; any thread
void log_tail_sweep(struct log_tail *t);
void log_tail_drop(struct log_tail *t);

#endif
