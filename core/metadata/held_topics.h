// SPDX-License-Identifier: Apache-2.0
// One broker's partitions by topic, at a cost that does not grow with the rest of the cluster.
#ifndef KRAFT_METADATA_HELD_TOPICS_H
#define KRAFT_METADATA_HELD_TOPICS_H

#include "core/base/arena.h"
#include "core/metadata/image.h"

struct held_topic {
    const struct image_topic *topic;
    const partition_id *indexes; // ascending
    int32_t count;               // > 0
};

struct held_topics {
    struct held_topic *items; // in the order of image_topic_next
    int32_t count;
};

struct held_topics held_topics_of(const struct image *img, enum image_set set, broker_id broker,
                                  struct arena *arena);

#endif
