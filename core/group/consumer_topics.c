// SPDX-License-Identifier: Apache-2.0
// The hash of the topics that a consumer group subscribes to, kept up to date as members come and go.
//
// Subscribers are counted for each topic that exists, so a join costs only the names of that member, and the
// hash is computed only when a topic gains its first subscriber or loses its last. They are counted anew
// after topics have changed. The hash is stored, so another formula would rebalance groups in an upgrade.
#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/group/footprint.h"

#define SUBSCRIBED_TOPIC_BYTES 112 // with its slot

struct subscribed_topic {
    struct uuid id;
    int32_t partitions;
    int32_t subscribers; // members and expressions that name it
};

static bool is_counted(const struct consumer_group *c)
{
    return c->counted_version >= 0 && c->counted_version == group_shard_of(c->group->shard)->topics_version;
}

static void count_names(struct consumer_group *c, const struct name_set *names, int32_t subscribers)
{
    for (int32_t i = 0; i < names->count; i++) {
        const struct image_topic *t = image_topic_named(c->group->shard->image, names->names[i]);
        if (!t)
            continue;
        struct subscribed_topic *known = hmap_get_uuid(&c->subscribers, topic_id(t));
        if (!known) {
            known = mem_alloc(sizeof *known);
            *known = (struct subscribed_topic){.id = topic_id(t), .partitions = topic_partition_count(t)};
            hmap_put_uuid(&c->subscribers, known->id, known);
            c->hash_is_stale = true;
            group_charge(c->group, SUBSCRIBED_TOPIC_BYTES);
        }
        known->subscribers += subscribers;
        if (known->subscribers == 0) {
            mem_free(hmap_remove_uuid(&c->subscribers, topic_id(t)));
            c->hash_is_stale = true;
            group_charge(c->group, -SUBSCRIBED_TOPIC_BYTES);
        }
    }
}

void consumer_forget_topics(struct consumer_group *c)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->subscribers, &at));)
        mem_free(slot->value);
    group_charge(c->group, -(int64_t)hmap_count(&c->subscribers) * SUBSCRIBED_TOPIC_BYTES);
    hmap_fini(&c->subscribers);
    c->hash_is_stale = true;
    c->counted_version = -1;
}

// Neighbours with the same subscription are counted together.
static void count_all(struct consumer_group *c)
{
    consumer_forget_topics(c);
    int32_t run = 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct name_set *names = &consumer_member_at(it)->topics;
        run++;
        if (it == list_last(&c->roster.members) ||
            !name_set_equal(names, &consumer_member_at(it->next)->topics)) {
            count_names(c, names, run);
            run = 0;
        }
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));)
        count_names(c, &((const struct resolved_regex *)slot->value)->topics, 1);
    c->counted_version = group_shard_of(c->group->shard)->topics_version;
}

bool consumer_set_topics(struct consumer_group *c, struct name_set *set, const struct slice *names,
                         int32_t count)
{
    struct name_set next = {0};
    name_set_assign(&next, names, count);
    bool changed = !name_set_equal(&next, set);
    if (changed && is_counted(c)) {
        count_names(c, &next, 1);
        count_names(c, set, -1);
    }
    name_set_free(set);
    *set = next;
    return changed;
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(((const struct subscribed_topic *)a)->id.b, ((const struct subscribed_topic *)b)->id.b,
                  sizeof(struct uuid));
}

static int64_t hash_in_order(const struct consumer_group *c)
{
    struct subscribed_topic *topics = mem_calloc(hmap_count(&c->subscribers) + 1, sizeof *topics);
    size_t count = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->subscribers, &at));)
        topics[count++] = *(const struct subscribed_topic *)slot->value;
    qsort(topics, count, sizeof *topics, compare_ids);
    uint64_t hash = 0;
    for (size_t i = 0; i < count; i++)
        hash = hash_bytes_seeded(topics[i].id.b, sizeof(struct uuid), hash + (uint64_t)topics[i].partitions);
    mem_free(topics);
    return (int64_t)hash;
}

int64_t consumer_hash_topics(struct consumer_group *c)
{
    if (!is_counted(c))
        count_all(c);
    if (c->hash_is_stale)
        c->subscribers_hash = hash_in_order(c);
    c->hash_is_stale = false;
    return c->subscribers_hash;
}
