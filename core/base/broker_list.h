// SPDX-License-Identifier: Apache-2.0
// Short ordered lists of broker ids: replicas, an ISR, the target of a move.
#ifndef KRAFT_CONTROLLER_BROKER_LIST_H
#define KRAFT_CONTROLLER_BROKER_LIST_H

#include "core/base/arena.h"
#include "core/base/types.h"

struct broker_list {
    broker_id *ids; // borrowed; read only unless a function below allocated it
    int32_t count;  // of them
};

static inline struct broker_list broker_list_of(const broker_id *ids, int32_t count)
{
    return (struct broker_list){(broker_id *)(uintptr_t)ids, count > 0 ? count : 0};
}
// The list in the fields `field` and `field_count` of a struct, such as a protocol message.
#define BROKER_LIST(owner, field) broker_list_of((owner)->field, (owner)->field##_count)
#define BROKER_LIST_STORE(owner, field, list)                                                                \
    broker_list_store(&(owner)->field, &(owner)->field##_count, list)
// One of the lists of a struct image_partition: replicas, isr, adding, removing, elr or last_elr.
#define PARTITION_LIST(p, field) broker_list_of(partition_##field(p), (p)->field##_count)

static inline void broker_list_store(broker_id **ids, int32_t *count, struct broker_list list)
{
    *ids = list.ids;
    *count = list.count;
}

static inline bool broker_list_has(struct broker_list list, broker_id id)
{
    for (int32_t i = 0; i < list.count; i++)
        if (list.ids[i] == id)
            return true;
    return false;
}

static inline bool broker_list_equal(struct broker_list a, struct broker_list b)
{
    return a.count == b.count && (a.count == 0 || memcmp(a.ids, b.ids, (size_t)a.count * sizeof *a.ids) == 0);
}

// How many members of `a` are not in `b`.
static inline int32_t broker_list_missing(struct broker_list a, struct broker_list b)
{
    int32_t missing = 0;
    for (int32_t i = 0; i < a.count; i++)
        missing += !broker_list_has(b, a.ids[i]);
    return missing;
}

// An empty list with room for `capacity` ids and one more.
static inline struct broker_list broker_list_create(struct arena *arena, int32_t capacity)
{
    return (struct broker_list){arena_alloc(arena, ((size_t)capacity + 1) * sizeof(broker_id)), 0};
}

// The members of `a` that are not in `b`, in order.
static inline struct broker_list broker_list_minus(struct arena *arena, struct broker_list a,
                                                   struct broker_list b)
{
    struct broker_list out = broker_list_create(arena, a.count);
    for (int32_t i = 0; i < a.count; i++)
        if (!broker_list_has(b, a.ids[i]))
            out.ids[out.count++] = a.ids[i];
    return out;
}

// The members of `a`, then those of `b` that are not in `a`.
static inline struct broker_list broker_list_union(struct arena *arena, struct broker_list a,
                                                   struct broker_list b)
{
    struct broker_list out = broker_list_create(arena, a.count + b.count);
    for (int32_t i = 0; i < a.count; i++)
        out.ids[out.count++] = a.ids[i];
    for (int32_t i = 0; i < b.count; i++)
        if (!broker_list_has(a, b.ids[i]))
            out.ids[out.count++] = b.ids[i];
    return out;
}

static inline struct broker_list broker_list_copy(struct arena *arena, struct broker_list list)
{
    return broker_list_union(arena, list, (struct broker_list){0});
}

#endif
