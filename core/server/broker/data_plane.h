// SPDX-License-Identifier: Apache-2.0
// A data loop's part of the data path: appends of a turn, collected per partition and written at its end, and
// who was woken.
//
// Happy path of a turn: Produce requests add their batches with data_plane_append; at the end of the turn (or
// when a request of the same connection must see them) each partition's run becomes one partition_append;
// then the produce operations continue in order of arrival, then those that were woken (parked fetches,
// waiting acks) run. Replies that come of it leave in the same turn. What wakes another loop is pushed to its
// list and that loop is told once. An operation with a batch that needs new files continues in a later
// turn (deferred_append.h).
#ifndef KRAFT_SERVER_DATA_PLANE_H
#define KRAFT_SERVER_DATA_PLANE_H

#include "core/base/hmap.h"
#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/record/validate.h"
#include "core/server/partition/partition.h"
#include "core/server/scheduler/waiter.h"

struct broker_loop;
struct append_run;

// An operation whose batches are in the plane: `appended` is called once, after all of them were tried.
struct append_op {
    struct append_op *next; // in order of arrival
    void (*appended)(
        struct append_op *op); // on the loop, at the end of the turn; the entries have their outcome
    // Instead, if `appended` comes in a later turn. It must make the bytes of the entries that are marked
    // `deferred` last until then, and may change their `batch` for that. It also sets their `deadline`.
    void (*deferred)(struct append_op *op);
    unsigned deferred_count; // such entries without an outcome
};

#define RUN_BUCKETS 256 // power of two; runs of a turn are found by partition

struct data_plane {
    struct broker_loop *loop;               // whose
    struct node_hook turn_end;              // flushes
    time_ms wall;                           // wall clock of this turn; 0 not asked yet
    mono_us awaited_at;                     // of the last append that an acknowledgement may wait for
    struct append_run *runs;                // partitions with batches in this turn; kept for reuse
    unsigned runs_count, runs_cap;          // used, room
    uint32_t buckets[RUN_BUCKETS];          // first run + 1 of each bucket; 0 none
    struct append_op *ops_first, *ops_last; // operations of this turn
    struct hmap deferred;                   // partition's address -> struct deferred_appends
    struct list unstarted;                  // those of them that this turn has begun
    struct wake_queue woken;                // requests that were parked
    struct log_limit full_limit;            // of the line that tells of a full disk
    struct codec_cache *codecs;             // for validation
    struct validate_result validated;       // scratch: large
};

// The plane of a waiter whose home is a plane's `woken`.
static inline struct data_plane *data_plane_of(const struct waiter *w)
{
    return LIST_ENTRY(w->home, struct data_plane, woken);
}

struct data_plane *
data_plane_create(struct broker_loop *loop); // registers the turn-end hook: before request_loop_init
void data_plane_destroy(struct data_plane *d);

// Takes the batch into this turn's run of the partition. The plane takes a reference of the partition for as
// long as it needs it.
void data_plane_append(struct data_plane *d, struct partition *p, struct append_entry *e);
// Lets `op->appended` be called after the flush.
void data_plane_add_op(struct data_plane *d, struct append_op *op);
// Writes all runs now. On the loop.
void data_plane_flush(struct data_plane *d);
void data_plane_tell_full(struct data_plane *d, struct partition *p); // logs a refused write, rate-limited
time_ms data_plane_wall(struct data_plane *d);                        // wall clock of this turn

#endif
