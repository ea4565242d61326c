// SPDX-License-Identifier: Apache-2.0
// Partitions of transactions: the set that the coordinator stores, and the flat lists that requests carry.
#ifndef KRAFT_TXN_PARTITIONS_H
#define KRAFT_TXN_PARTITIONS_H

#include "core/base/types.h"
#include "core/protocol/gen/transaction_log_value.h"
#include "core/txn/attempt.h"
#include "core/txn/span.h"

struct txn_partition {
    struct slice topic;
    partition_id index;
    int16_t error;                 // the result for this partition
    uint64_t guard;                // while its leader verifies it: a producer_guard
    struct txn_span span;          // once it has the marker
    struct marker_attempt attempt; // of the marker that is on its way
};

struct txn_partitions {
    struct txn_partition *items;
    int32_t count;
};

void txn_partitions_sort(struct txn_partitions list);
struct txn_partition *txn_partitions_find(struct txn_partitions sorted, struct slice topic,
                                          partition_id index);
void txn_partitions_set_error(struct txn_partitions list, int16_t error);

typedef struct kp_transaction_log_value_partitions_schema txn_topic;

// Takes the leading partitions of one topic off a list that is not empty.
txn_topic txn_partitions_next_topic(struct txn_partitions *rest, struct arena *arena);

// Owns its memory. Topics are sorted by name and their partitions by index. Zero is the empty set.
struct txn_set {
    txn_topic *topics;
    int32_t count;
};

bool txn_set_has(const struct txn_set *set, struct slice topic, partition_id index);
void txn_set_add(struct txn_set *set, struct slice topic, partition_id index);
void txn_set_clear(struct txn_set *set);
struct txn_partitions txn_set_list(const struct txn_set *set, struct arena *arena); // a sorted copy

#endif
