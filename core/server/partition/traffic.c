// SPDX-License-Identifier: Apache-2.0
// The table of per-topic counters.
#include "core/server/partition/traffic.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"

struct traffic {
    unsigned parts;                // of each topic; constant
    struct mutex lock;             // guards the rest; taken last
    struct hmap topics;            // topic id -> struct topic_traffic
    size_t prune_at;               // number of entries at which unused ones are removed
    struct traffic_counts retired; // the sum of removed entries
};

struct traffic *traffic_create(unsigned loops)
{
    struct traffic *t = mem_zalloc(sizeof *t);
    t->parts = 1;
    while (t->parts < loops && t->parts < THREAD_SLOTS)
        t->parts *= 2;
    mutex_init(&t->lock, LOCK_TRAFFIC);
    hmap_init(&t->topics, HMAP_UUID);
    return t;
}

void traffic_free(struct traffic *t)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->topics, &at));)
        traffic_release(slot->value);
    hmap_fini(&t->topics);
    mutex_fini(&t->lock);
    mem_free(t);
}

struct traffic_part *traffic__add_part(struct traffic_part *_Atomic *place)
{
    struct traffic_part *fresh = memset(mem_aligned(CACHE_LINE_BYTES, sizeof *fresh), 0, sizeof *fresh);
    struct traffic_part *found = NULL;
    if (atomic_compare_exchange_strong(place, &found, fresh))
        return fresh;
    mem_free(fresh);
    return found;
}

static void add_to(struct traffic_counts *sum, const struct topic_traffic *topic)
{
    for (unsigned k = 0; k <= topic->mask; k++) {
        const struct traffic_part *part = atomic_load(&topic->parts[k]);
        for (int i = 0; part && i < TRAFFIC_COUNTERS; i++)
            sum->of[i] += atomic_load_explicit(&part->counters[i], memory_order_relaxed);
    }
}

static void prune(struct traffic *t)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->topics, &at));) {
        struct topic_traffic *topic = slot->value;
        if (atomic_load(&topic->refs) == 1) {
            add_to(&t->retired, topic);
            traffic_release(hmap_remove_uuid(&t->topics, slot->key.uuid));
        }
    }
    t->prune_at = 2 * hmap_count(&t->topics);
}

struct topic_traffic *traffic_acquire(struct traffic *t, struct uuid topic)
{
    mutex_lock(&t->lock);
    struct topic_traffic *found = hmap_get_uuid(&t->topics, topic);
    if (!found) {
        if (hmap_count(&t->topics) >= t->prune_at)
            prune(t);
        found = mem_zalloc(sizeof *found + t->parts * sizeof *found->parts);
        found->mask = t->parts - 1;
        found->refs = 1;
        (void)hmap_put_uuid(&t->topics, topic, found);
    }
    found->refs++;
    mutex_unlock(&t->lock);
    return found;
}

void traffic_release(struct topic_traffic *topic)
{
    if (!topic || atomic_fetch_sub(&topic->refs, 1) != 1)
        return;
    for (unsigned k = 0; k <= topic->mask; k++)
        mem_free(atomic_load(&topic->parts[k]));
    mem_free(topic);
}

struct traffic_counts traffic_of_topic(const struct topic_traffic *topic)
{
    struct traffic_counts counts = {0};
    if (topic)
        add_to(&counts, topic);
    return counts;
}

struct traffic_counts traffic_of_id(struct traffic *t, struct uuid topic)
{
    mutex_lock(&t->lock);
    struct traffic_counts counts = traffic_of_topic(hmap_get_uuid(&t->topics, topic));
    mutex_unlock(&t->lock);
    return counts;
}

struct traffic_counts traffic_total(struct traffic *t)
{
    mutex_lock(&t->lock);
    struct traffic_counts sum = t->retired;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->topics, &at));)
        add_to(&sum, slot->value);
    mutex_unlock(&t->lock);
    return sum;
}
