// SPDX-License-Identifier: Apache-2.0
// Sorted lists and sets of partitions.
#include "core/txn/partitions.h"

#include <stdlib.h>

#include "core/base/mem.h"

static int compare_indexes(const void *a, const void *b)
{
    partition_id x = *(const partition_id *)a;
    partition_id y = *(const partition_id *)b;
    return (x > y) - (x < y);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct txn_partition *x = a;
    const struct txn_partition *y = b;
    int order = slice_compare(x->topic, y->topic);
    return order != 0 ? order : compare_indexes(&x->index, &y->index);
}

static int compare_topics(const void *a, const void *b)
{
    return slice_compare(((const txn_topic *)a)->topic, ((const txn_topic *)b)->topic);
}

static void *search(const void *key, const void *items, int32_t count, size_t size,
                    int (*compare)(const void *, const void *))
{
    return count > 0 ? bsearch(key, items, (size_t)count, size, compare) : NULL;
}

void txn_partitions_sort(struct txn_partitions list)
{
    if (list.count > 1)
        qsort(list.items, (size_t)list.count, sizeof *list.items, compare_partitions);
}

struct txn_partition *txn_partitions_find(struct txn_partitions sorted, struct slice topic,
                                          partition_id index)
{
    struct txn_partition key = {.topic = topic, .index = index};
    return search(&key, sorted.items, sorted.count, sizeof key, compare_partitions);
}

void txn_partitions_set_error(struct txn_partitions list, int16_t error)
{
    for (int32_t i = 0; i < list.count; i++)
        list.items[i].error = error;
}

txn_topic txn_partitions_next_topic(struct txn_partitions *rest, struct arena *arena)
{
    txn_topic t = {.topic = rest->items->topic, .partition_ids_count = 1};
    while (t.partition_ids_count < rest->count &&
           slice_equal(rest->items[t.partition_ids_count].topic, t.topic))
        t.partition_ids_count++;
    t.partition_ids = arena_alloc(arena, (size_t)t.partition_ids_count * sizeof *t.partition_ids);
    for (int32_t i = 0; i < t.partition_ids_count; i++)
        t.partition_ids[i] = rest->items[i].index;
    rest->items += t.partition_ids_count;
    rest->count -= t.partition_ids_count;
    return t;
}

// ---- sets

static txn_topic *find_topic(const struct txn_set *set, struct slice topic)
{
    return search(&(txn_topic){.topic = topic}, set->topics, set->count, sizeof(txn_topic), compare_topics);
}

bool txn_set_has(const struct txn_set *set, struct slice topic, partition_id index)
{
    const txn_topic *t = find_topic(set, topic);
    return t && search(&index, t->partition_ids, t->partition_ids_count, sizeof index, compare_indexes);
}

// Makes room for one more item. The capacity is the count rounded up to a power of two.
static void *grow(void *items, int32_t count, size_t size)
{
    bool full = (count & (count - 1)) == 0;
    return full ? mem_realloc(items, (count > 0 ? 2 * (size_t)count : 1) * size) : items;
}

static txn_topic *add_topic(struct txn_set *set, struct slice topic)
{
    set->topics = grow(set->topics, set->count, sizeof *set->topics);
    int32_t at = set->count++;
    for (; at > 0 && slice_compare(set->topics[at - 1].topic, topic) > 0; at--)
        set->topics[at] = set->topics[at - 1];
    set->topics[at] = (txn_topic){.topic = slice_of(mem_dup(topic.data, topic.len), topic.len)};
    return &set->topics[at];
}

void txn_set_add(struct txn_set *set, struct slice topic, partition_id index)
{
    if (txn_set_has(set, topic, index))
        return;
    txn_topic *t = find_topic(set, topic);
    if (!t)
        t = add_topic(set, topic);
    t->partition_ids = grow(t->partition_ids, t->partition_ids_count, sizeof index);
    int32_t at = t->partition_ids_count++;
    for (; at > 0 && t->partition_ids[at - 1] > index; at--)
        t->partition_ids[at] = t->partition_ids[at - 1];
    t->partition_ids[at] = index;
}

void txn_set_clear(struct txn_set *set)
{
    for (int32_t i = 0; i < set->count; i++) {
        mem_free((void *)set->topics[i].topic.data);
        mem_free(set->topics[i].partition_ids);
    }
    mem_free(set->topics);
    *set = (struct txn_set){0};
}

struct txn_partitions txn_set_list(const struct txn_set *set, struct arena *arena)
{
    size_t total = 0;
    for (int32_t i = 0; i < set->count; i++)
        total += (size_t)set->topics[i].partition_ids_count;
    struct txn_partitions list = {.items = arena_alloc(arena, total * sizeof *list.items)};
    for (int32_t i = 0; i < set->count; i++) {
        const txn_topic *t = &set->topics[i];
        struct slice name = arena_dup_slice(arena, t->topic);
        for (int32_t j = 0; j < t->partition_ids_count; j++)
            list.items[list.count++] = (struct txn_partition){.topic = name, .index = t->partition_ids[j]};
    }
    return list;
}
