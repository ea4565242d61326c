// SPDX-License-Identifier: Apache-2.0
// A leader's copy of its newest small batches, kept until they are committed.
//
// Followers ask for exactly these batches a moment after they were written. Serving them from memory saves
// two system calls and a copy per follower and partition. It is only a cache: whatever it lacks is read from
// the log. The partition's lock guards it.
#ifndef KRAFT_SERVER_LOG_TAIL_H
#define KRAFT_SERVER_LOG_TAIL_H

#include <stdatomic.h>
#include "core/base/rope.h"
#include "core/base/thread_slot.h"
#include "core/base/types.h"

#define LOG_TAIL_BYTES_MAX (8U << 10) // above it the system calls matter little
#define LOG_TAILS_MAX 1024            // of a broker: bounds their memory while a follower is stuck

struct log_tail {
    struct chunk *chunk;      // whole batches that end at the log end; NULL none. Responses share it
    size_t len;               // bytes used; they never change
    _Atomic int64_t *counted; // where `chunk` is counted
};

// The tails that hold memory, counted for each loop that appends. The loops share the limit evenly.
struct log_tail_counts {
    int64_t loop_max;
    struct slot_counter of[THREAD_SLOTS];
};

void log_tail_counts_init(struct log_tail_counts *counts, unsigned loops);
// Call it after every write to the log.
void log_tail_append(struct log_tail *t, struct log_tail_counts *counts, const struct slice *batches,
                     unsigned count);
void log_tail_drop(struct log_tail *t);
// Position of the batch that starts at `offset`; t->len if there is none.
size_t log_tail_find(const struct log_tail *t, log_offset offset);

#endif
