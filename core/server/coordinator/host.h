// SPDX-License-Identifier: Apache-2.0
// The driver of one shard, and the coordinator's internals. Private to core/server/coordinator.
//
//   idle --elected--> loading --> active <--> stalled        (any state --resigned--> idle)
//
// Invariant: a shard's state equals its log plus its journal. Nothing is ever rolled back. If the log cannot
// be written, the host stalls: it keeps the journal, refuses further writes, stops the shard's clock and
// retries.
#ifndef KRAFT_SERVER_HOST_H
#define KRAFT_SERVER_HOST_H

#include "core/base/hmap.h"
#include "core/record/batch.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/broker/commit_wait.h"
#include "core/server/partition/partition.h"

struct coordinator_loop {
    struct coordinator *coordinator;
    struct broker_loop *data;  // the data loop
    const struct image *image; // what its shards have seen; one reference
    struct hmap hosts;         // partition -> struct host
    struct node_hook turn_end; // notices a newer image
    struct node_task follow, stop;
    bool follow_posted, stopped;
};

struct coordinator {
    struct broker *broker;
    const struct shard_type *type;
    struct node_pool *pool; // for the shards' jobs
    coordinator_perform *perform;
    int64_t commit_timeout_ms;
    _Atomic int64_t timeouts;            // of transactions, in all its shards
    struct pattern_table *pattern_table; // of its shards; NULL if they have no leftovers or no limit
    struct shared_deltas *deltas;        // between the images of its loops
    struct coordinator_loop loops[];     // partition P lives on loop P modulo their number
};

// The items of a request that belong to one shard.
struct visit {
    struct shard_call call;
    struct dispatch *dispatch; // the whole request
    struct node_task task;     // carries it between loops
    struct arena arena;        // used instead of the request's if there are several visits
    partition_id partition;
    int32_t first;   // item
    int32_t current; // the next item to run
    const struct coordinator_op *op;
    int64_t grown;    // bytes that its steps took from the arena
    int64_t charged;  // of them, to the budget for requests
    bool over_budget; // its remaining items are refused
    int64_t deadline; // while it waits, in loop milliseconds
};

// Created at the first election and kept until the coordinator is freed, so callbacks never outlive it.
struct host {
    struct coordinator_loop *loop;
    partition_id index;
    struct partition *partition; // one reference; NULL while idle
    leader_epoch epoch;          // in which this broker leads it
    atomic_uint term;            // rises when the shard is dropped; cancels its load and jobs
    struct shard *shard;         // NULL until it is loaded

    struct list waiting;     // visits, oldest first: for the load, or with a shard for their commit
    struct list actions;     // being performed
    struct node_timer timer; // the earliest deadline, retry or shard timer
    int64_t timer_due;       // of `timer`
    int64_t retry_at;        // of a failed load or write; 0 none
    int16_t stalled;         // the error for writes while the log cannot be written, or KE_NONE
    int64_t charged;         // of the shard's bytes, to the budget
    int64_t clock_lag;       // milliseconds for which the shard's clock has stood still
    time_ms wall_judged;     // when the shard's wall_lead_ms was set

    // Journal positions: committed <= awaited <= written.
    uint64_t committed, awaited, written;
    log_offset log_end;      // at `written`
    uint64_t sync_position;  // writes up to here must reach the disk (flush.messages)
    struct commit_wait wait; // for `awaited`
    struct waiter waiter;    // woken by `wait`
    struct node_task flush;  // appends the journal once per turn
    bool flush_posted;
    int64_t wait_began; // of `wait`
    int64_t commit_ms;  // how long the last wait took that did not end at once
    int64_t flush_at;   // the journal has only unhurried records, which wait until then; 0 none
    struct {
        struct node_job job;                // runs while `partition` is set
        struct partition *partition;        // one reference
        uint8_t header[BATCH_HEADER_BYTES]; // of the batch that waits
        int err;                            // the job's result
        struct list visits;                 // that must see the journal in the log before they are admitted
    } files;                                // creates the files that the journal's next batch needs
    log_offset loaded_end;                  // the log end at SHARD_POSITION_LOADED
    struct {
        log_offset offset;       // the new log start
        struct commit_wait wait; // for the disk
        struct waiter waiter;    // woken by `wait`
    } trim;
    struct log_limit failures; // of log lines about failed loads
};

static inline struct node_loop *host_loop(const struct host *h)
{
    return h->loop->data->requests.loop;
}

static inline int64_t host_now(const struct host *h)
{
    return (int64_t)(node_now(host_loop(h)) / 1000);
}

// coordinator.c: brings the loop's shards up to its image and finds one. NULL: this broker does not lead it.
struct host *coordinator_find_host(struct coordinator_loop *l, partition_id index);

// dispatch.c
int16_t visit_admit(struct visit *v, struct partition *p);
void visit_run(struct visit *v, struct shard *s);
void visit_finish(struct visit *v, int16_t error); // an error applies to all its items

// host.c
struct host *host_create(struct coordinator_loop *l, partition_id index);
void host_elect(struct host *h, struct partition *p, leader_epoch epoch); // takes the reference
void host_activate(struct host *h, struct shard *loaded, log_offset log_end);
void host_unload(struct host *h, int16_t error); // drops the shard and fails its visits
void host_resign(struct host *h);
void host_accept(struct host *h, struct visit *v);
void host_begin_step(struct host *h);
void host_end_step(struct host *h);
void host_start_actions(struct host *h); // those whose position is committed
void host_arm_timer(struct host *h);
void host_retry_after(struct host *h, int64_t ms);

// host_load.c
void host_load(struct host *h);

// host_trim.c
void host_trim(struct host *h); // does nothing unless the shard has an obsolete part of the log

// host_write.c
void host_init_writer(struct host *h);
bool host_can_write(struct host *h); // stalls the host if not
void host_flush(struct host *h);
void host_flush_soon(struct host *h); // in this turn, unless all records are unhurried and not awaited
void host_cancel_wait(struct host *h);

#endif
