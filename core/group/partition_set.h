// SPDX-License-Identifier: Apache-2.0
// A sorted set of topic partitions: an assignment of the consumer protocol.
#ifndef KRAFT_GROUP_PARTITION_SET_H
#define KRAFT_GROUP_PARTITION_SET_H

#include "core/base/arena.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

struct assigned_partition {
    struct uuid topic;
    partition_id index;
    int32_t epoch; // member epoch in which it was assigned; not part of its identity
};

// Sorted by the bytes of the topic id, then by index. Zeroed, it is empty.
struct partition_set {
    struct assigned_partition *items; // owned
    int32_t count, cap;
};

// The partitions of one topic, in the shape that messages and records have.
struct topic_run {
    struct uuid topic;
    int32_t *indexes, *epochs;
    int32_t count;
};

// Both append; call partition_set_sort afterwards unless the partitions were added in order.
void partition_set_add(struct partition_set *set, struct assigned_partition p);
void partition_set_add_topic(struct partition_set *set, struct uuid topic, const int32_t *indexes,
                             int32_t count);
void partition_set_sort(struct partition_set *set); // also drops duplicates
void partition_set_free(struct partition_set *set);
struct partition_set partition_set_copy(const struct partition_set *set);

const struct assigned_partition *partition_set_find(const struct partition_set *set, struct uuid topic,
                                                    partition_id index);
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
int32_t partition_set_count_common(const struct partition_set *a, const struct partition_set *b);
// The set by topic, copied into `arena`.
struct topic_run *partition_set_runs(const struct partition_set *set, struct arena *arena, int32_t *count);

#endif
