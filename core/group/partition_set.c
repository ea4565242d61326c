// SPDX-License-Identifier: Apache-2.0
// Sorted sets of topic partitions.
#include "core/group/partition_set.h"

#include <stdlib.h>

#include "core/base/mem.h"

static int compare(const void *left, const void *right)
{
    const struct assigned_partition *a = left;
    const struct assigned_partition *b = right;
    int order = memcmp(a->topic.b, b->topic.b, sizeof a->topic.b);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

void partition_set_add(struct partition_set *set, struct assigned_partition p)
{
    if (set->count == set->cap) {
        set->cap += set->cap / 2 + 4;
        set->items = mem_realloc(set->items, (size_t)set->cap * sizeof p);
    }
    set->items[set->count++] = p;
}

void partition_set_add_topic(struct partition_set *set, struct uuid topic, const int32_t *indexes,
                             int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        partition_set_add(set, (struct assigned_partition){.topic = topic, .index = indexes[i]});
}

void partition_set_sort(struct partition_set *set)
{
    if (set->count < 2)
        return;
    qsort(set->items, (size_t)set->count, sizeof *set->items, compare);
    int32_t kept = 1;
    for (int32_t i = 1; i < set->count; i++)
        if (compare(&set->items[i], &set->items[kept - 1]) != 0)
            set->items[kept++] = set->items[i];
    set->count = kept;
}

void partition_set_free(struct partition_set *set)
{
    mem_free(set->items);
    *set = (struct partition_set){0};
}

struct partition_set partition_set_copy(const struct partition_set *set)
{
    if (set->count == 0)
        return (struct partition_set){0};
    return (struct partition_set){mem_dup(set->items, (size_t)set->count * sizeof *set->items), set->count,
                                  set->count};
}

const struct assigned_partition *partition_set_find(const struct partition_set *set, struct uuid topic,
                                                    partition_id index)
{
    struct assigned_partition key = {.topic = topic, .index = index};
    return set->count > 0 ? bsearch(&key, set->items, (size_t)set->count, sizeof key, compare) : NULL;
}

int32_t partition_set_count_common(const struct partition_set *a, const struct partition_set *b)
{
    int32_t common = 0;
    for (int32_t i = 0, j = 0; i < a->count && j < b->count;) {
        int order = compare(&a->items[i], &b->items[j]);
        common += order == 0;
        i += order <= 0;
        j += order >= 0;
    }
    return common;
}

bool partition_set_equal(const struct partition_set *a, const struct partition_set *b)
{
    return a->count == b->count && partition_set_count_common(a, b) == a->count;
}

static bool starts_run(const struct partition_set *set, int32_t i)
{
    return i == 0 || !uuid_equal(set->items[i].topic, set->items[i - 1].topic);
}

struct topic_run *partition_set_runs(const struct partition_set *set, struct arena *arena, int32_t *count)
{
    size_t topics = 0;
    for (int32_t i = 0; i < set->count; i++)
        topics += starts_run(set, i);
    struct topic_run *runs = arena_alloc(arena, topics * sizeof *runs);
    int32_t *indexes = arena_alloc(arena, (size_t)set->count * sizeof *indexes);
    int32_t *epochs = arena_alloc(arena, (size_t)set->count * sizeof *epochs);
    *count = 0;
    for (int32_t i = 0; i < set->count; i++) {
        if (starts_run(set, i))
            runs[(*count)++] = (struct topic_run){set->items[i].topic, indexes + i, epochs + i, 0};
        indexes[i] = set->items[i].index;
        epochs[i] = set->items[i].epoch;
        runs[*count - 1].count++;
    }
    return runs;
}
