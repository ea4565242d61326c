// SPDX-License-Identifier: Apache-2.0
// How the past transactions of one transactional id have ended in each partition. Private to core/txn.
//
// A partition that has lost a marker asks for the outcome, and by then the producer may have gone on. Before
// transaction version 2 all its transactions have one epoch, so only their place in the log tells them apart.
// A *run* is a stretch of a partition in which all of them have the same outcome. A producer that always
// commits has one run for each partition.
//
// The record of a complete transaction carries the runs that it has changed, and a load collects them from
// the records that compaction has left.
#ifndef KRAFT_TXN_OUTCOMES_H
#define KRAFT_TXN_OUTCOMES_H

#include "core/protocol/codec.h"
#include "core/txn/partitions.h"

struct image;

#define TXN_RUNS_MAX 4096         // of an id; that many fit into one record
#define TXN_RUNS_PER_PARTITION 16 // the oldest gives way

struct txn_run {
    struct txn_span span; // from its first batch or the marker before, to its last marker
    partition_id index;
    bool commit;
    bool is_stored;
};

// Zero is empty.
struct txn_outcomes {
    struct txn_run *runs; // by topic id, partition and position
    int32_t count;
    bool has_gap; // a marker of the ending transaction is in no run
};

// A partition has committed a marker.
void txn_outcomes_note(struct txn_outcomes *o, partition_id index, struct txn_span span, bool commit);
// The transaction is complete. Adds KP_TAG_TXN_RUNS to the tags of its record, unless those are NULL.
void txn_outcomes_store(struct txn_outcomes *o, struct kp_unknown_tags *tags, struct arena *arena);
// The same for a transaction that is open or ending in `partitions`: the tag has the last run of each.
void txn_outcomes_repeat(const struct txn_outcomes *o, const struct txn_set *partitions,
                         const struct image *image, struct kp_unknown_tags *tags, struct arena *arena);
void txn_outcomes_load(struct txn_outcomes *o, const struct kp_unknown_tags *tags); // of such a record
void txn_outcomes_clear(struct txn_outcomes *o);

// The first run of the partition that ends after `position`; it may also begin after it. NULL: there is none.
const struct txn_run *txn_outcomes_find(const struct txn_outcomes *o, struct uuid topic_id,
                                        partition_id index, struct log_position position);

static inline size_t txn_outcomes_bytes(const struct txn_outcomes *o)
{
    return (size_t)o->count * sizeof *o->runs;
}

#endif
