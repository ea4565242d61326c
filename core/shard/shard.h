// SPDX-License-Identifier: Apache-2.0
// The inputs and outputs of a coordinator's state machine for one partition of an internal topic.
//
// A state machine (core/group, core/txn, core/share) has no clock, thread or file. Its driver
// (core/server/coordinator, or a test) sets the inputs, runs a step, and then takes the outputs: records,
// answers, timers, jobs, actions. A step changes the state at once; the driver holds back its answers until
// its records are committed.
#ifndef KRAFT_SHARD_SHARD_H
#define KRAFT_SHARD_SHARD_H

#include "core/base/budget.h"
#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/security/context.h"
#include "core/shard/journal.h"
#include "core/shard/leftovers.h"

struct config_values;
struct image;
struct image_delta;
struct shard;

// A request being handled. Everything its answer points to must be in `arena` or in the request.
struct shard_call {
    struct list_node link;             // in the shard's `held` or `answered` list, later in the driver's
    struct arena *arena;               // lives until the answer is sent
    const struct request_context *ctx; // who asks
    struct slice client_id;            // nullable
    size_t request_bytes;              // memory that the request takes while it is held
    int16_t version;                   // of the API
    int16_t error;                     // out: enum kafka_error for the call as a whole
    const char *message;               // out: explains `error`; may be NULL
    uint64_t position;                 // out: the answer waits until this journal position is committed
    size_t held_bytes;                 // charged to the shard while it is held
    const void *awaits;                // out: set while the call is deferred
};

// Zero it before first use.
struct shard_timer {
    void (*fire)(struct shard *s, struct shard_timer *t);
    int64_t due;   // on the shard's clock
    uint32_t slot; // 1-based position in the heap; 0: not running
};

// Slow work that runs on another thread and must not touch the state.
struct shard_job {
    struct list_node link;                  // in the shard's `jobs`
    bool (*advance)(struct shard_job *job); // does a small piece; false when none is left
    uint64_t spent_us;                      // the driver's: time in `advance` so far
    void (*finish)(struct shard *s,
                   struct shard_job *job); // a step that frees the job; `s` is NULL if canceled
};

// Work that the driver does outside the shard once `position` is committed.
struct shard_action {
    struct list_node link; // in the shard's `actions`, later in the driver's
    uint64_t position;
    // A step that frees the action; `s` is NULL if the shard is gone.
    void (*finish)(struct shard *s, struct shard_action *action);
    struct host *host; // the driver's: where it came from
    unsigned term;     // the driver's: and when
};

struct shard {
    // Inputs.
    const struct image *image;            // borrowed for the step
    const struct config_values *config;   // the broker's static configuration; may be NULL
    struct log_sink *log;                 // may be NULL
    node_id broker;                       // this broker
    partition_id partition;               // of the coordinator's topic
    int64_t now;                          // monotonic milliseconds
    time_ms wall;                         // wall clock
    int64_t wall_lead_ms;                 // by which that may be ahead (core/replica_rules/retention_clock.h)
    uint64_t random[2];                   // seed of generated ids
    struct budget_share *budget;          // shared by the node's shards of this type; NULL: no limit
    struct pattern_table *pattern_table;  // of that share; NULL: nothing is forgotten early
    const struct request_context *caller; // of the call that runs now; NULL in other steps
    int64_t loaded_bytes;                 // `bytes` after loading

    // Outputs.
    int64_t bytes;               // memory of the state; the state machine keeps it up to date
    struct journal journal;      // records to append
    uint32_t unhurried;          // of those, how many may wait for a later one; the driver resets it
    struct list held;            // calls that a later step will answer
    struct list answered;        // calls whose answer is ready
    struct list resumed;         // deferred calls to run again
    struct list actions;         // actions to start, by position
    struct list jobs;            // jobs to start
    struct shard_timer **timers; // binary heap by `due`
    uint32_t timers_count, timers_cap;
    uint32_t timeouts; // transactions that have timed out; the driver resets it
    struct leftovers leftovers;
    struct {
        uint64_t position;    // the log up to here may be dropped; 0: nothing new
        uint64_t replaced_at; // once this position is committed
    } obsolete;

    struct arena scratch; // reset after each step
};

// A kind of state machine. Its state is a struct that embeds `struct shard`.
struct shard_type {
    const char *name;    // component in log lines
    const char *topic;   // the internal topic that stores it
    enum budget_use use; // its share of the memory budget
    struct shard *(*create)(void);
    void (*destroy)(struct shard *s); // held calls are the driver's to fail
    // Applies a stored record while loading; no input is set yet. ERR_CORRUPT if it cannot be decoded.
    int (*replay)(struct shard *s, const struct record *record, struct errmsg *msg);
    // Optional: the same for a record of a transaction, and for the marker that ends it.
    int (*replay_pending)(struct shard *s, int64_t producer_id, const struct record *record,
                          struct errmsg *msg);
    void (*replay_marker)(struct shard *s, int64_t producer_id, bool commit);
    void (*activate)(struct shard *s);                                       // the first step after loading
    void (*image_changed)(struct shard *s, const struct image_delta *delta); // optional
    // Optional, for leftovers.h: whether an entry is a leftover, and the step that deletes it.
    struct leftover_verdict (*judge_leftover)(struct shard *s, struct leftover *l);
    void (*forget_leftover)(struct shard *s, struct leftover *l);
};

// The journal position that stands for everything the shard loaded from its log.
#define SHARD_POSITION_LOADED 1

void shard_init(struct shard *s);
void shard_fini(struct shard *s);
void shard_end_step(struct shard *s);
struct uuid shard_random_id(struct shard *s);

// Whether a client may add `bytes` to the state of one id, which has `id_bytes` so far (0: it is new).
// Refusals are counted and logged. Loading never asks.
bool shard_may_grow(struct shard *s, int64_t id_bytes, int64_t bytes);

void shard_hold(struct shard *s, struct shard_call *call);
// Answers a call, held or not, once everything written so far is committed.
void shard_answer(struct shard *s, struct shard_call *call, int16_t error);
// Holds a call whose step has changed nothing. The step runs again after shard_resume with the same `awaits`.
void shard_defer(struct shard *s, struct shard_call *call, const void *awaits);
void shard_resume(struct shard *s, const void *awaits, int16_t error); // an error answers the calls instead
// Starts the action once everything written so far is committed.
void shard_act(struct shard *s, struct shard_action *action);
struct request_context shard_copy_context(const struct request_context *ctx, struct arena *arena);

// For a log that is not compacted: what was written since `position` replaces all records up to it.
static inline void shard_drop_log(struct shard *s, uint64_t position)
{
    s->obsolete.position = position;
    s->obsolete.replaced_at = s->journal.position;
}

// Sets the call's message and returns `error`.
static inline int16_t shard_refuse(struct shard_call *call, int16_t error, const char *message)
{
    call->message = message;
    return error;
}

// Whether the answer has outgrown its memory limit, as when a request names one large item many times.
static inline bool shard_call_is_full(const struct shard_call *call)
{
    return call->arena->limit > 0 && call->arena->used > call->arena->limit;
}

// Starts or restarts a timer.
void shard_timer_start(struct shard *s, struct shard_timer *t, int64_t after_ms,
                       void (*fire)(struct shard *s, struct shard_timer *t));
void shard_timer_stop(struct shard *s, struct shard_timer *t); // does nothing if it is not running
int64_t shard_next_due(const struct shard *s);                 // INT64_MAX without timers
bool shard_fire_timer(struct shard *s); // runs the earliest due timer as one step; false if none is due

static inline bool shard_timer_running(const struct shard_timer *t)
{
    return t->slot != 0;
}

#endif
