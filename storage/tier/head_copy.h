// SPDX-License-Identifier: Apache-2.0
// Head copies and the topic object: what lets a topic be found in the store without the cluster's metadata.
//
// A leader writes a head copy after each commit, and removes an older one only after that. All calls that
// take a store block; errors are as in manifest.h.
#ifndef KRAFT_STORAGE_TIER_HEAD_COPY_H
#define KRAFT_STORAGE_TIER_HEAD_COPY_H

#include "core/base/arena.h"
#include "storage/store/store.h"
#include "storage/tier/keys.h"

struct remote_head_copy {
    struct remote_head head;  // as committed
    time_ms written;          // by the leader's clock
    int64_t next_producer_id; // the cluster had given out none at or above it
};

// `at` gives the cluster and the topic; the branch is the head's.
int remote_head_copy_put(struct object_store *s, const struct remote_place *at, partition_id partition,
                         const struct remote_head_copy *head_copy, const struct store_call *call,
                         struct errmsg *msg);
// The head copy with the highest sequence in the branch of `at`, or in any branch if that is 0. ERR_NOTFOUND:
// there is none.
int remote_head_copy_load_latest(struct object_store *s, const struct remote_place *at,
                                 partition_id partition, struct remote_head_copy *out,
                                 const struct store_call *call, struct errmsg *msg);
void remote_head_copy_encode(const struct remote_head_copy *head_copy, struct strbuf *out);
int remote_head_copy_decode(struct slice bytes, struct remote_head_copy *out, struct errmsg *msg);

struct remote_config {
    struct slice key, value; // as set on the topic
};
struct remote_topic {
    struct uuid id;                      // topic id
    struct slice name;                   // not checked to be a valid topic name
    int32_t partitions;                  // > 0
    int32_t replication_factor;          // of partition 0
    time_ms written;                     // by the leader's clock
    const struct remote_config *configs; // those set on the topic itself
    uint32_t configs_count;              // of them
};

int remote_topic_put(struct object_store *s, const struct remote_place *at, const struct remote_topic *topic,
                     const struct store_call *call, struct errmsg *msg);
// What *out points to is in `arena`.
int remote_topic_load(struct object_store *s, const struct remote_place *at, struct arena *arena,
                      struct remote_topic *out, const struct store_call *call, struct errmsg *msg);
void remote_topic_encode(const struct remote_topic *topic, struct strbuf *out);
int remote_topic_decode(struct slice bytes, struct arena *arena, struct remote_topic *out,
                        struct errmsg *msg);

#endif
