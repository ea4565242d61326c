// SPDX-License-Identifier: Apache-2.0
// What an object store holds, found without any cluster's metadata. Calls block and write nothing.
#ifndef KRAFT_STORAGE_TIER_CATALOG_H
#define KRAFT_STORAGE_TIER_CATALOG_H

#include "storage/tier/head_copy.h"

#define CATALOG_CURSOR_BYTES (REMOTE_CLUSTER_BYTES + UUID_TEXT_BYTES) // "CLUSTER/TOPIC-ID", with its NUL
#define CATALOG_PAGE_TOPICS 128

struct catalog_topic {
    char cursor[CATALOG_CURSOR_BYTES]; // topics are listed in this order
    struct remote_place place;         // without a branch
};

struct catalog_page {
    struct catalog_topic topics[CATALOG_PAGE_TOPICS];
    unsigned count;
    bool more;             // others follow
    struct errmsg skipped; // the top-level folders that were left out, and why; empty if there are none
};

// The first topic directories whose cursor is above `after`. Some may be empty. A folder that the store
// refuses to list is skipped, because it may be another program's.
int catalog_list(struct object_store *s, struct slice after, struct catalog_page *out, struct errmsg *msg);

// remote_topic_load, with partitions that were added since the topic's description was stored.
int catalog_load_topic(struct object_store *s, const struct remote_place *at, struct arena *arena,
                       struct remote_topic *out, struct errmsg *msg);

struct catalog_partition {
    bool found; // it has a head copy
    struct remote_head_copy head_copy;
    time_ms oldest_timestamp; // the largest of its first segment; -1 none
    int32_t cut_transactions; // committed, but open at the end of the last segment
};
// Reads the latest head copy, and verifies its manifest and the footers of its first and last segment.
int catalog_load_partition(struct object_store *s, const struct remote_place *at, partition_id partition,
                           struct catalog_partition *out, struct errmsg *msg);

#endif
