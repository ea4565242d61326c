// SPDX-License-Identifier: Apache-2.0
// Waits until an appended offset is committed: first for the high watermark, then for the disk.
//
// All calls are made on the loop of the waiter, which is woken at the end of each step. There is no timeout.
#ifndef KRAFT_SERVER_COMMIT_WAIT_H
#define KRAFT_SERVER_COMMIT_WAIT_H

#include "core/server/partition/partition.h"

// The owner zeroes it, sets the flags and ack.waiter, .partition, .last_offset and .epoch, and keeps a
// reference to the partition while it waits.
struct commit_wait {
    struct partition_ack ack; // ack.error is the result, an enum kafka_error, once the wait has ended
    bool replicate;           // wait for the high watermark
    bool hold;                // instead wait for the followers only, as acks=1 does without a lease
    bool flush;               // wait for the disk; cleared when that step starts
    bool accept_small_isr;    // succeed although the ISR shrank after the offset was replicated
    bool active;              // it has started and not ended
};

void commit_wait_start(struct commit_wait *w); // may end at once
void commit_wait_poll(struct commit_wait *w);  // when the waiter is woken; does nothing unless it is active
// Ends an active wait; the result is REQUEST_TIMED_OUT unless it was known already.
void commit_wait_cancel(struct commit_wait *w);

#endif
