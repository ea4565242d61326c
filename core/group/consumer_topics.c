// SPDX-License-Identifier: Apache-2.0
// The hash of the topics that a consumer group subscribes to, kept up to date as members come and go.
//
// It is a sum over the topics that exist and have a subscriber, so a join costs only the names of that
// member. It is counted anew from all subscriptions after topics or resolved expressions have changed.
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/group/footprint.h"

#define SUBSCRIBED_TOPIC_BYTES 112 // a counter and its slot

static bool is_counted(const struct consumer_group *c)
{
    return c->counted_version >= 0 && c->counted_version == group_shard_of(c->group->shard)->topics_version;
}

static uint64_t hash_topic(const struct image_topic *t)
{
    struct uuid id = topic_id(t);
    return hash_bytes_seeded(id.b, sizeof id.b, (uint64_t)topic_partition_count(t));
}

static void count_names(struct consumer_group *c, const struct name_set *names, int32_t subscribers)
{
    for (int32_t i = 0; i < names->count; i++) {
        const struct image_topic *t = image_topic_named(c->group->shard->image, names->names[i]);
        if (!t)
            continue;
        int32_t *count = hmap_get_uuid(&c->subscribers, topic_id(t));
        if (!count) {
            count = mem_zalloc(sizeof *count);
            hmap_put_uuid(&c->subscribers, topic_id(t), count);
            c->topics_sum += hash_topic(t);
            group_charge(c->group, SUBSCRIBED_TOPIC_BYTES);
        }
        *count += subscribers;
        if (*count == 0) {
            mem_free(hmap_remove_uuid(&c->subscribers, topic_id(t)));
            c->topics_sum -= hash_topic(t);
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
    c->topics_sum = 0;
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

int64_t consumer_hash_topics(struct consumer_group *c)
{
    if (!is_counted(c))
        count_all(c);
    return (int64_t)c->topics_sum;
}
