// SPDX-License-Identifier: Apache-2.0
// A copy of the figures of this broker's replicas. Not for data loops: it locks each partition in turn.
#ifndef KRAFT_SERVER_REPLICA_SAMPLE_H
#define KRAFT_SERVER_REPLICA_SAMPLE_H

#include "core/metadata/image.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/traffic.h"

struct replica_sample {
    partition_id index;
    bool measured;             // false: the replica is offline or its lock is busy, and the rest is unset
    bool damaged;              // its log has a range that cannot be read
    bool expects_repair;       // another replica may have a good copy of that
    unsigned segments;         // 0 until the log is loaded
    const struct log_dir *dir; // NULL: offline. Always set
    int64_t size;
    int64_t moved_bytes; // copied to another log directory; -1 without such a move
    int64_t lag;         // of a follower: offsets below the leader's high watermark
    int64_t unstable;    // offsets between the last stable one and the high watermark; 0 until loaded
    log_offset log_start, high_watermark, log_end;
    log_offset local_start; // above log_start if older records are only in the object store
};

struct topic_sample {
    const struct image_topic *topic;
    struct traffic_counts traffic;
    struct replica_sample *replicas; // by index
    int32_t count;
};

struct broker_sample {
    struct topic_sample *topics;
    int32_t count;
};

// Covers the replicas that `image` assigns to this broker. The result borrows from `image` and `arena`.
struct broker_sample replica_sample_all(struct broker *b, const struct image *image, struct arena *arena);
struct replica_sample replica_sample_one(struct broker *b, struct partition *p); // without its index
int64_t replica_sample_dir_bytes(struct broker_sample sample, const struct log_dir *dir);

// What one request has spent on looking into batches. Start with zeros.
struct backlog_walks {
    uint64_t bytes; // unpacked
    struct codec_cache *codecs;
};

void backlog_walks_fini(struct backlog_walks *walks);

// Returns the leader's high watermark, and sets *age_ms to the age of the first record from `offset` on,
// or to 0 if there is none. Either is -1 if unknown. May read the disk.
// A record with a timestamp of the future has the age 0 too, so *no_records tells that there is none.
// Moves *offset past transaction markers, and past batches in which compaction has left no such record.
log_offset replica_sample_backlog(struct broker *b, struct partition *p, struct backlog_walks *walks,
                                  log_offset *offset, int64_t *age_ms, bool *no_records);

#endif
