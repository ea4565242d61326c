// SPDX-License-Identifier: Apache-2.0
// The transaction coordinator's state machine: what one partition of __transaction_state answers.
//
//   Empty --add--> Ongoing --end, timeout, new producer--> Prepare* --markers--> Complete* --add--> Ongoing
//
// The functions that take a shard are steps (core/shard/shard.h) on a shard of `txn_shard_type`. A writing
// step defers its call while it lacks a new producer id, or briefly while the previous transaction's markers
// are written. The caller checks access to the transactional id.
#ifndef KRAFT_TXN_TXN_H
#define KRAFT_TXN_TXN_H

#include "core/protocol/gen/describe_transactions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_transactions_response.h"
#include "core/protocol/hold_state.h"
#include "core/shard/shard.h"
#include "core/txn/partitions.h"

#define TXN_LEVEL_TAGS 1  // transaction.version whose records can describe an epoch bump
#define TXN_LEVEL_BUMPS 2 // transaction.version at which each transaction has its own epoch

extern const struct shard_type txn_shard_type;

// The numbers are stored. The last two exist only as names in Kafka's protocol.
enum txn_state {
    TXN_EMPTY,
    TXN_ONGOING,
    TXN_PREPARE_COMMIT,
    TXN_PREPARE_ABORT,
    TXN_COMPLETE_COMMIT,
    TXN_COMPLETE_ABORT,
    TXN_DEAD,
    TXN_PREPARE_EPOCH_FENCE,
    TXN_STATES
};

// A producer as its request names it.
struct txn_producer {
    struct slice transactional_id;
    int64_t id;       // -1 none yet
    int16_t epoch;    // -1 none yet
    bool bumps_epoch; // the request is of transaction version 2 (KIP-890)
};

// On success these two store the id and epoch to go on with in `producer`.
int16_t txn_init_producer(struct shard *s, struct shard_call *call, struct txn_producer *producer,
                          int32_t timeout_ms);
int16_t txn_end(struct shard *s, struct shard_call *call, struct txn_producer *producer, bool commit);

int16_t txn_add_partitions(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                           struct txn_partitions partitions);
int16_t txn_add_group(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                      struct slice group_id);
// Writes nothing. Sets TRANSACTION_ABORTABLE on each partition that is not in the open transaction.
int16_t txn_verify_partitions(struct shard *s, struct shard_call *call, const struct txn_producer *producer,
                              struct txn_partitions partitions);

// ---- administration

struct txn_filter {
    unsigned states;              // a bit per enum txn_state
    const struct hmap *producers; // producer ids as keys; empty: all
    int64_t older_than_ms;        // negative: all
};

const char *txn_state_name(enum txn_state state);
void txn_list(struct shard *s, struct shard_call *call, const struct txn_filter *filter,
              struct kp_list_transactions_response *out);
int16_t txn_describe(struct shard *s, struct shard_call *call, struct slice transactional_id,
                     struct kp_describe_transactions_response_transaction_state *out);
// Holds the answer until a new record is committed, which a deposed coordinator cannot achieve.
void txn_confirm(struct shard *s, struct shard_call *call);
// Defers commits until the release, or for HOLD_MS_MAX. With the id of the last hold, it only tells the
// state.
enum hold_state txn_hold(struct shard *s, int64_t id);
// Returns the state until now, and confirms that no other coordinator has taken over.
enum hold_state txn_release(struct shard *s, struct shard_call *call, int64_t id);

// ---- actions

struct txn_action {
    struct shard_action base;
    enum { TXN_ALLOCATE_ID, TXN_WRITE_MARKERS } kind;
    struct arena arena; // freed with the action; the driver may use it

    int64_t allocated_id; // TXN_ALLOCATE_ID: the driver's result; -1 if it failed

    struct txn_marker marker;         // TXN_WRITE_MARKERS: the driver adds the coordinator epoch,
    struct txn_partitions partitions; // tries each partition once and sets its error and span, in any order
    enum attempt_kind attempt;        // what the driver tells the leaders, with a number of its own
    struct txn *txn;                  // private
};

#endif
