// SPDX-License-Identifier: Apache-2.0
// Sixteen bytes that stand for a partition's log. The sync checkpoint stores them, so they must never change.
#ifndef KRAFT_BASE_LOG_DIGEST_H
#define KRAFT_BASE_LOG_DIGEST_H

#include <string.h>

#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

#define LOG_DIGEST_PARTITION (-1) // where a digest takes the place of a topic id
#define LOG_DIGEST_NAME_BYTES 256 // more than any topic's name has

static inline struct uuid log_digest(struct uuid topic_id, partition_id partition, struct slice topic)
{
    uint8_t name[sizeof topic_id + 4 + LOG_DIGEST_NAME_BYTES];
    size_t len = topic.len < LOG_DIGEST_NAME_BYTES ? topic.len : LOG_DIGEST_NAME_BYTES;
    memcpy(name, &topic_id, sizeof topic_id);
    bytes_store_be32(name + sizeof topic_id, (uint32_t)partition);
    memcpy(name + sizeof topic_id + 4, topic.data, len);
    struct hash128 hash = hash128_seeded(name, sizeof topic_id + 4 + len, 0);
    struct uuid digest;
    bytes_store_be64(digest.b, hash.high);
    bytes_store_be64(digest.b + 8, hash.low);
    return digest;
}

#endif
