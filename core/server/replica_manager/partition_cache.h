// SPDX-License-Identifier: Apache-2.0
// A data loop's own index of the partitions it has used, so that a lookup takes no lock.
#ifndef KRAFT_SERVER_PARTITION_CACHE_H
#define KRAFT_SERVER_PARTITION_CACHE_H

#include "core/base/hmap.h"
#include "core/base/types.h"

struct partition;
struct replica_manager;
struct topic_replicas;

struct partition_cache {
    struct hmap topics;                // topic id -> topic_replicas, with a reference of each partition
    const struct topic_replicas *last; // of the previous lookup, or NULL
    unsigned removals;                 // the manager's count of removed partitions at the last refresh
};

void partition_cache_init(struct partition_cache *c);
void partition_cache_fini(struct partition_cache *c);
// Tells every loop's cache that `p` has left the manager's table. Without the manager's lock.
void partition_cache_note_removal(struct replica_manager *m, const struct partition *p);
// Drops the partitions that have left the broker. Called when the loop takes a new image.
void partition_cache_refresh(struct partition_cache *c, struct replica_manager *m);
// The local replica, borrowed until the current callback returns, or NULL. Only a miss asks the manager.
struct partition *partition_cache_find(struct partition_cache *c, struct replica_manager *m,
                                       struct uuid topic_id, partition_id index);

#endif
