// SPDX-License-Identifier: Apache-2.0
// Appends batches to partitions that this broker leads and waits until they are committed.
//
// Usage, all on one data loop: commit_init, commit_add for each batch, commit_submit. The batches are written
// at the end of the turn, in the order they were added. With acks=-1 the commit then waits for the high
// watermark, and with acks other than 0 for the disk if the topic's flush settings ask for it. With acks=1
// it waits for the followers while the leader has no lease (core/replica_rules/ack_lease.h).
//
// A part fails in one of two ways:
// - entry.error is set: the batch is not in the log (not the leader, ISR too small, disk full, bad sequence,
//   timeout while it waited for a file).
// - only `error` is set: the batch is in the log and may still be committed (timeout, leadership lost,
//   NOT_ENOUGH_REPLICAS_AFTER_APPEND).
//
// A full or failed disk makes the controller move the leader at once. Its refusal is held back for a moment,
// so that the Metadata request with which a client reacts finds the successor, and one retry is enough.
#ifndef KRAFT_SERVER_COMMIT_H
#define KRAFT_SERVER_COMMIT_H

#include "core/server/broker/commit_wait.h"
#include "core/server/broker/data_plane.h"

// One batch. The caller zeroes it and sets entry.batch and entry.size; the bytes must stay valid until they
// are written. Optional: entry.rewritten, a chunk that the commit releases after the write, and
// entry.only_in_epoch with entry.epoch.
struct commit_part {
    struct append_entry entry;   // the batch and the result of the write
    int16_t error;               // final result, an enum kafka_error; valid in `done`
    struct commit_part *next;    // private: next part of the commit
    struct partition *partition; // private: one reference
    struct commit_wait wait;     // private
};

struct commit;
typedef void commit_cb(struct commit *c);

struct commit {
    commit_cb *appended;              // optional: the write was tried and every `entry` has its result
    commit_cb *deferred;              // optional: see append_op; `appended` comes in a later turn
    commit_cb *done;                  // called exactly once, last; may free the commit and its parts
    struct append_op op;              // private from here on: the place in the data plane's turn
    struct waiter waiter;             // woken when a part stops waiting
    struct node_timer timer;          // the timeout
    struct node_timer lease_timer;    // reviews the parts that are held
    struct commit_part *first, *last; // parts in order
    int32_t waiting;                  // parts that wait now
    int32_t timeout_ms;               // counted from the write
    int16_t acks;                     // 0, 1 or -1, as in Produce
    bool written;                     // the write was tried
    bool lingers;                     // the refusal of a disk is held back
    bool canceled;                    // do not wait
};

void commit_init(struct commit *c, struct data_plane *plane, int16_t acks, int32_t timeout_ms,
                 commit_cb *done);
// Takes its own reference of `p`, whose log should be loaded (partition_load).
void commit_add(struct commit *c, struct commit_part *part, struct partition *p);
// Call it in the same callback as commit_add. Never calls back from inside; may be called from `done`.
void commit_submit(struct commit *c);
// From `appended`: whether `done` may come in a later turn.
static inline bool commit_will_wait(const struct commit *c)
{
    return c->waiting > 0 || c->lingers;
}
// Stops waiting: unfinished parts get REQUEST_TIMED_OUT. `done` is still called, possibly inside this call.
void commit_cancel(struct commit *c);

#endif
