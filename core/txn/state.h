// SPDX-License-Identifier: Apache-2.0
// The transactional ids of one shard. Private to core/txn.
//
//   Empty or Complete* --partitions--> Ongoing --decision--> Prepare* --all markers written--> Complete*
//
// InitProducerId leads from Complete* to Empty, and version 2 may abort without an open transaction.
// txn_enter asserts each move.
#ifndef KRAFT_TXN_STATE_H
#define KRAFT_TXN_STATE_H

#include "core/base/hmap.h"
#include "core/txn/outcomes.h"
#include "core/txn/txn.h"

#define TXN_NONE (-1)                  // producer id, epoch or time
#define TXN_EPOCH_LAST (INT16_MAX - 1) // the one above is kept for the markers that fence it

// Estimates of memory, with the allocator's overhead and the slots of tables.
#define TXN_BYTES 256
#define TXN_TOPIC_BYTES 128
#define TXN_PARTITION_BYTES 8

// The last hold on commits. Times are on the shard's clock.
struct txn_hold {
    struct shard_timer timer; // runs while it lasts
    int64_t id;
    int64_t began_at;
    int64_t next_at; // no other begins before
};

struct txn_shard {
    struct shard shard;
    struct hmap txns;       // transactional id -> struct txn
    int64_t spare_id;       // an unused producer id, or TXN_NONE
    bool allocating;        // one has been asked for
    bool has_forgotten;     // an id before its time, under any coordinator
    int64_t timeout_ms_max; // transaction.max.timeout.ms
    int64_t expiration_ms;  // transactional.id.expiration.ms
    int64_t defer_ms;       // add.partitions.to.txn.retry.backoff.max.ms
    struct log_limit marker_warnings;
    struct txn_hold hold;
};

// Whether the coordinator can be sure of the state of a transaction (doubt.h).
enum txn_certainty {
    TXN_CERTAIN,
    TXN_AFTER_CRASH,    // in Ongoing: the log may have lost records since it began, but nothing shows that
    TXN_AFTER_LOSS,     // in Ongoing: the log has lost records since it began
    TXN_PRESUMED_ABORT, // in PrepareAbort after such a loss: its producer has not asked for the abort
};

struct txn {
    struct shard_timer timer;  // Ongoing: the timeout. Prepare: the end of `defers`, or a retry. Else: expiry
    struct txn_set partitions; // in Prepare: those that may still lack the marker
    struct txn_outcomes outcomes;
    struct leftover leftover;
    int64_t producer_id;
    int64_t previous_id; // producer id before the last change of state, or the one of `last_epoch`
    int64_t next_id;     // in Prepare: replaces an id whose epochs are used up; else TXN_NONE
    time_ms started_at, updated_at;
    uint64_t position; // of its last record in the journal
    int32_t timeout_ms;
    int16_t epoch;
    int16_t last_epoch; // a producer that missed the last bump may still name it; else TXN_NONE
    uint32_t id_len;
    uint32_t bytes;         // charged to the shard
    uint32_t outcome_bytes; // the part of `bytes` that is for `outcomes`
    uint8_t state;          // enum txn_state
    uint8_t certainty;      // enum txn_certainty
    uint8_t failures;       // rounds of markers that left partitions over
    bool bumps_epoch;       // the last change was of transaction version 2
    bool defers;            // in Prepare: calls wait for the completion instead of failing
    uint8_t id[];           // the transactional id
};

static inline struct txn_shard *txn_shard_of(struct shard *s)
{
    return LIST_ENTRY(s, struct txn_shard, shard);
}

static inline struct slice txn_id(const struct txn *t)
{
    return slice_of(t->id, t->id_len);
}

static inline bool txn_is_ending(const struct txn *t)
{
    return t->state == TXN_PREPARE_COMMIT || t->state == TXN_PREPARE_ABORT;
}

// What the id is charged for, apart from its past transactions.
static inline size_t txn_present_bytes(const struct txn *t)
{
    return t->bytes - t->outcome_bytes;
}

// state.c
// Also makes the answer wait until what it finds is committed. NULL: unknown.
struct txn *txn_find(struct shard *s, struct shard_call *call, struct slice id);
struct txn *txn_create(struct shard *s, struct slice id);
// Whether the budget allows `bytes` more for this id; `t` is NULL if it is new.
bool txn_may_grow(struct shard *s, const struct txn *t, size_t bytes);
// Writes the record of the new state, with `producer_id`, and starts what the state calls for.
void txn_enter(struct shard *s, struct txn *t, enum txn_state state, int64_t producer_id);
// Makes the answer wait for a record that is not appended yet, which a deposed coordinator cannot commit.
void txn_await_new_record(struct shard *s, struct shard_call *call);
int16_t txn_level(const struct shard *s); // transaction.version
bool txn_partition_exists(const struct shard *s, const struct txn_partition *p);
// An unused producer id. TXN_NONE: one is being fetched, and `call`, unless NULL, is deferred.
int64_t txn_take_id(struct shard *s, struct shard_call *call);

// hold.c
bool txn_defer_commit(struct shard *s, struct shard_call *call); // false: there is no hold

// ending.c. The first two return false, with nothing changed, if txn_take_id has no id for them.
bool txn_decide(struct shard *s, struct shard_call *call, struct txn *t, bool commit, bool bumps_epoch);
bool txn_fence(struct shard *s, struct shard_call *call, struct txn *t); // aborts under a higher epoch
void txn_time_out(struct shard *s, struct shard_timer *timer);
void txn_abort_discarded(struct shard *s, struct shard_timer *timer); // a mirror has cut its records off
void txn_start_markers(struct shard *s, struct txn *t);

#endif
