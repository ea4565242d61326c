// SPDX-License-Identifier: Apache-2.0
// Sorts a set of partitions by topic.
#include "core/metadata/held_topics.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/metadata/image_priv.h"

struct member {
    const struct image_topic *topic;
    partition_id index;
};

static int compare_members(const void *left, const void *right)
{
    const struct member *a = left, *b = right;
    if (a->topic != b->topic)
        return a->topic->info->ordinal < b->topic->info->ordinal ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

struct held_topics held_topics_of(const struct image *img, enum image_set set, broker_id broker,
                                  struct arena *arena)
{
    size_t count = 0, room = (size_t)image_set_count(img, set, broker) + 1;
    struct member *members = mem_alloc(room * sizeof *members);
    for (struct image_walk w = {0}; image_walk_next(img, set, broker, &w);)
        members[count++] = (struct member){w.topic, w.index};
    qsort(members, count, sizeof *members, compare_members);
    partition_id *indexes = arena_alloc(arena, room * sizeof *indexes);
    struct held_topics held = {arena_alloc(arena, room * sizeof *held.items), 0};
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || members[i].topic != members[i - 1].topic)
            held.items[held.count++] = (struct held_topic){members[i].topic, &indexes[i], 0};
        indexes[i] = members[i].index;
        held.items[held.count - 1].count++;
    }
    mem_free(members);
    return held;
}
