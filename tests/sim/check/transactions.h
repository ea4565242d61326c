// SPDX-License-Identifier: Apache-2.0
// What one site knows of every transaction: what its producer did, what readers saw, and which loss touches
// it.
//
// A transaction has *settled* once its producer has written in a later one. Its markers and its state are
// committed by then, so it is touched neither by a later loss of state nor by a loss of later records.
#ifndef KRAFT_SIM_TRANSACTIONS_H
#define KRAFT_SIM_TRANSACTIONS_H

#include "tests/sim/check/ledger.h"

#define TRANSACTION_NOW UINT64_MAX // as `asked_ms`

struct stored_batch {
    bool stored;       // it was acknowledged or read
    bool was_read;     // this site has shown it to a reader
    bool in_last_pass; // the last pass read it
    int32_t partition; // where it is stored
    log_offset offset;
    uint64_t stored_ms; // when that was first known
    uint8_t key;
    bool tombstone;
    enum excuse tail_excuse; // why tail-is-kept could not demand it in the files of a tail
};

struct mirror_split;
struct transaction {
    struct stored_batch writes[SIM_TXN_WRITES_MAX];
    int32_t offset_partition; // for which it commits an offset; -1: none
    bool commit_sent;         // its producer decided to commit
    bool was_read;            // this site has shown a reader one of its records
    const char *committed;    // the first evidence of a commit; NULL: none
    const char *aborted;      // the same of an abort
    struct sim *home;         // the site that its producer uses
    int client;
    int64_t producer_id;
    int16_t producer_epoch;
    uint64_t begun_ms;
    uint64_t committed_ms;                // when its commit was acknowledged; UINT64_MAX: it was not
    uint64_t settled_ms;                  // UINT64_MAX: it has not
    log_offset ends[PLAN_TXN_PARTITIONS]; // its markers are below these
};

struct sim_transactions {
    struct sim *sim;
    struct transaction *list; // number N is at N - 1
    size_t count, cap;
    size_t unsettled[PLAN_CLIENTS_MAX];       // all earlier ones of each client have settled
    uint64_t unknown_ms[PLAN_TXN_PARTITIONS]; // when a leader last reported an unknown outcome; 0 never
};

struct sim_transactions *sim_transactions_new(struct sim *s);
void sim_transactions_free(struct sim_transactions *all);
void sim_transactions_note(struct sim_transactions *all, struct sim *from, const struct sim_note *n);
// The one that the event is about; NULL: none.
struct transaction *sim_transaction_of(const struct sim_transactions *all, const struct sim_txn *e);
// Why this site may show it torn, or not at all, to a request that left at that time.
enum excuse sim_transaction_excuse(const struct sim_transactions *all, const struct transaction *t,
                                   uint64_t asked_ms);
// The same for one batch. A fork or a loss in another partition does not touch it.
enum excuse sim_transaction_batch_excuse(const struct sim_transactions *all, const struct transaction *t,
                                         const struct stored_batch *w, uint64_t asked_ms);
// The one of the two that fits the event.
enum excuse sim_transaction_event_excuse(const struct sim_transactions *all, const struct transaction *t,
                                         const struct sim_txn *e);
bool sim_transaction_is_torn(const struct sim_transactions *all, const struct transaction *t); // by a loss
// The same by a loss of its state or its offsets.
bool sim_transaction_has_lost_state(const struct sim_transactions *all, const struct transaction *t);
// The split whose failback has moved this batch to a tail; NULL: none has, or that is not certain.
const struct mirror_split *sim_transaction_cut_by(const struct transaction *t, const struct stored_batch *w);
// The same, but only if the other site never had it.
const struct mirror_split *sim_transaction_set_aside_by(const struct transaction *t,
                                                        const struct stored_batch *w);
// Whether compaction may have removed the batch.
bool sim_transaction_may_be_compacted(const struct sim_transactions *all, const struct stored_batch *w);
// Whether its group may lack its offset, and no later transaction must have replaced that. It excuses nothing
// about its records.
bool sim_transaction_has_lost_offset(const struct sim_transactions *all, const struct transaction *t);
// A mirror limits and lowers the offsets that it copies; group-offsets-follow covers those.
bool sim_transactions_have_copied_offsets(struct sim *s, int32_t partition);
struct ledger_partition *sim_transactions_partition(struct sim *s, int32_t index); // NULL: there is none

#endif
