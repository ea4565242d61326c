// SPDX-License-Identifier: Apache-2.0
// A data loop's index of partitions.
#include "core/server/replica_manager/partition_cache.h"

#include "core/base/mem.h"
#include "core/server/replica_manager/replica_internal.h"

#define REMOVALS_KEPT 256 // a cache that has missed more starts over

struct removed_replica {
    struct uuid topic_id;
    partition_id index;
};

void partition_cache_init(struct partition_cache *c)
{
    hmap_init(&c->topics, HMAP_UUID);
    c->last = NULL;
    c->removals = 0;
}

void partition_cache_fini(struct partition_cache *c)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->topics, &at)) != NULL;) {
        struct topic_replicas *t = slot->value;
        for (int32_t i = 0; i < t->slots_count; i++) {
            partition_unref(t->slots[i]);
        }
        mem_free(t->slots);
        mem_free(t);
    }
    hmap_fini(&c->topics);
}

void partition_cache_note_removal(struct replica_manager *m, const struct partition *p)
{
    mutex_lock(&m->lock);
    if (m->removed == NULL) {
        m->removed = mem_calloc(REMOVALS_KEPT, sizeof *m->removed);
    }
    m->removed[m->removals++ % REMOVALS_KEPT] = (struct removed_replica){p->topic_id, p->index};
    mutex_unlock(&m->lock);
}

static void drop(struct partition_cache *c, const struct removed_replica *r)
{
    struct topic_replicas *t = hmap_get_uuid(&c->topics, r->topic_id);
    if (t == NULL || r->index >= t->slots_count || t->slots[r->index] == NULL) {
        return;
    }
    partition_unref(t->slots[r->index]);
    t->slots[r->index] = NULL;
    if (--t->used == 0) {
        (void)hmap_remove_uuid(&c->topics, r->topic_id);
        c->last = NULL;
        mem_free(t->slots);
        mem_free(t);
    }
}

void partition_cache_refresh(struct partition_cache *c, struct replica_manager *m)
{
    if (atomic_load(&m->removals) == c->removals) {
        return;
    }
    struct removed_replica removed[REMOVALS_KEPT]; // a copy, since dropping may free a partition
    mutex_lock(&m->lock);
    memcpy(removed, m->removed, sizeof removed);
    unsigned removals = atomic_load(&m->removals);
    mutex_unlock(&m->lock);
    if (removals - c->removals > REMOVALS_KEPT) {
        partition_cache_fini(c);
        partition_cache_init(c);
        c->removals = removals;
    }
    for (; c->removals != removals; c->removals++) {
        drop(c, &removed[c->removals % REMOVALS_KEPT]);
    }
}

struct partition *partition_cache_find(struct partition_cache *c, struct replica_manager *m,
                                       struct uuid topic_id, partition_id index)
{
    if (c->last == NULL || !uuid_equal(c->last->id, topic_id)) {
        c->last = hmap_get_uuid(&c->topics, topic_id);
    }
    struct partition *p =
        c->last != NULL && index >= 0 && index < c->last->slots_count ? c->last->slots[index] : NULL;
    if (p == NULL) {
        p = replica_manager_find(m, &topic_id, index);
        if (p != NULL) {
            (void)replica_table_put(&c->topics, p);
        }
    }
    return p;
}
