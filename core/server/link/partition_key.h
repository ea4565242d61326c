// SPDX-License-Identifier: Apache-2.0
// Topic id and partition index as the key of a hash map.
#ifndef KRAFT_SERVER_PARTITION_KEY_H
#define KRAFT_SERVER_PARTITION_KEY_H

#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

struct partition_key {
    struct uuid topic_id; // of the topic
    partition_id index;   // of the partition
};

static inline struct slice partition_key_bytes(const struct partition_key *key) // without padding
{
    return slice_of(key, offsetof(struct partition_key, index) + sizeof key->index);
}

#endif
