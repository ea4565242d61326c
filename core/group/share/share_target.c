// SPDX-License-Identifier: Apache-2.0
// The epochs and assignments of a share group: what it subscribes to and who should read it.
#include <stdlib.h>

#include "core/base/hash.h"
#include "core/group/share/share_assignor.h"
#include "core/group/share/share_group.h"
#include "core/metadata/topic_copy.h"

static int compare_topics(const void *a, const void *b)
{
    struct uuid x = topic_id(*(const struct image_topic *const *)a);
    struct uuid y = topic_id(*(const struct image_topic *const *)b);
    return memcmp(x.b, y.b, sizeof x.b);
}

static struct subscribed_topics list_topics(struct share_group *c)
{
    struct shard *s = c->group->shard;
    struct hmap found;
    hmap_init(&found, HMAP_UUID);
    const struct name_set *previous = NULL;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct name_set *names = &share_group_member_at(it)->topics;
        if (previous && name_set_equal(names, previous))
            continue;
        previous = names;
        for (int32_t i = 0; i < names->count; i++) {
            const struct image_topic *t = image_topic_named(s->image, names->names[i]);
            if (t)
                hmap_put_uuid(&found, topic_id(t), (void *)t);
        }
    }
    struct subscribed_topics topics = {.items =
                                           arena_alloc(&s->scratch, hmap_count(&found) * sizeof(void *))};
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&found, &at));)
        topics.items[topics.count++] = slot->value;
    hmap_fini(&found);
    qsort((void *)topics.items, (size_t)topics.count, sizeof(void *), compare_topics);
    return topics;
}

// The initialized partitions of these topics. The caller frees the set.
static struct partition_set list_assignable(const struct share_group *c, struct subscribed_topics topics)
{
    struct partition_set set = {0};
    for (int32_t i = 0; i < topics.count; i++) {
        for (partition_id p = 0; p < topic_partition_count(topics.items[i]); p++) {
            const struct assigned_partition *found =
                partition_set_find(&c->initialized, topic_id(topics.items[i]), p);
            if (found)
                partition_set_add(&set, *found);
        }
    }
    return set;
}

// ---- the group epoch

static int64_t hash_topics(struct subscribed_topics topics)
{
    uint64_t hash = 0;
    for (int32_t i = 0; i < topics.count; i++) {
        struct uuid id = topic_id(topics.items[i]);
        hash = hash_bytes_seeded(id.b, sizeof id.b, hash + (uint64_t)topic_partition_count(topics.items[i]));
    }
    return (int64_t)hash;
}

static bool targets_cover_assignable(struct share_group *c, struct subscribed_topics topics)
{
    struct partition_set assignable = list_assignable(c, topics);
    struct partition_set covered = {0};
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct partition_set *target = &share_group_member_at(it)->target;
        for (int32_t i = 0; i < target->count; i++)
            partition_set_add(&covered, target->items[i]);
    }
    partition_set_sort(&covered);
    bool equal = partition_set_equal(&assignable, &covered);
    partition_set_free(&assignable);
    partition_set_free(&covered);
    return equal;
}

void share_group_raise_epoch(struct share_group *c, int32_t by)
{
    c->epoch += by;
    share_group_write_epoch(c);
    if (roster_count(&c->roster) > 0)
        return;
    c->target_epoch = c->epoch; // nothing to assign, and the next member need not wait for the interval
    c->target_time = 0;
    share_group_write_target_epoch(c);
}

static bool knows_topic(const struct share_group *c, struct uuid topic)
{
    return share_group_has_topic(&c->initialized, topic) || share_group_has_topic(&c->initializing, topic) ||
           share_group_has_topic(&c->deleting, topic) || share_group_has_topic(&c->appeared, topic);
}

// A mirror or a restore fills it with jobs that the group has mostly finished elsewhere.
static bool is_copy(const struct image *image, const struct image_topic *t)
{
    return topic_is_or_was_copy(image, topic_id(t));
}

// A topic may be created and filled before the next heartbeat. To start at its end would skip records that
// were written for members who were waiting for them. The image does not tell a topic's age, but the stored
// hash was taken when a subscription last changed, or later. So if the same subscriptions now give another
// hash, the topics that the group does not know have appeared since, whichever coordinator it had then.
void share_group_note_new_topics(struct share_group *c)
{
    if (c->topics_version == group_shard_of(c->group->shard)->topics_version)
        return;
    struct subscribed_topics topics = list_topics(c);
    if (hash_topics(topics) == c->topics_hash)
        return;
    int32_t count = 0;
    for (int32_t i = 0; i < topics.count; i++)
        if (!knows_topic(c, topic_id(topics.items[i])) && !is_copy(c->group->shard->image, topics.items[i]))
            topics.items[count++] = topics.items[i];
    if (count == 0)
        return;
    for (int32_t i = 0; i < count; i++)
        partition_set_add(&c->appeared, (struct assigned_partition){.topic = topic_id(topics.items[i])});
    partition_set_sort(&c->appeared);
    share_group_write_state(c);
}

void share_group_update_epoch(struct share_group *c, bool changed)
{
    log_offset version = group_shard_of(c->group->shard)->topics_version;
    if (!changed && c->topics_version == version)
        return;
    struct subscribed_topics topics = list_topics(c);
    int64_t hash = hash_topics(topics);
    if (changed || hash != c->topics_hash ||
        (c->target_epoch >= c->epoch && !targets_cover_assignable(c, topics))) {
        if (hash != c->topics_hash)
            rebalances_note(c->group, NULL, "the subscribed topics or their partitions changed");
        c->topics_hash = hash;
        share_group_raise_epoch(c, 1);
    }
    c->topics_version = share_group_initialize(c, topics) ? version : -1;
}

// ---- the targets

struct candidate {
    struct share_group_member *member;
    struct partition_set next; // its new target so far
    int32_t seen;              // partitions of its present target that earlier pools have passed
};

struct assignment {
    struct shard *shard;
    struct candidate *candidates;
    int32_t count;                     // of them
    struct candidate **readers;        // of the current pool
    struct share_assignment *previous; // of the current pool; has room for all present targets
};

// Pools come in the order of a partition set, so each target is read once and built in order.
static void add_previous(const struct assignment *a, struct share_pool *pool,
                         const struct partition_set *partitions)
{
    struct candidate *c = a->readers[pool->members_count];
    const struct partition_set *target = &c->member->target;
    struct uuid last = partitions->items[partitions->count - 1].topic;
    for (; c->seen < target->count && memcmp(target->items[c->seen].topic.b, last.b, sizeof last.b) <= 0;
         c->seen++) {
        const struct assigned_partition *old = &target->items[c->seen];
        const struct assigned_partition *p = partition_set_find(partitions, old->topic, old->index);
        if (p)
            a->previous[pool->previous_count++] =
                (struct share_assignment){pool->members_count, (int32_t)(p - partitions->items)};
    }
}

// Spreads `partitions` over the subscribers of `topic`, or over all members if that is NULL.
static void assign_pool(const struct assignment *a, const struct partition_set *partitions,
                        const struct image_topic *topic)
{
    struct share_pool pool = {.partitions_count = partitions->count, .previous = a->previous};
    for (int32_t i = 0; i < a->count; i++) {
        if (topic && !name_set_has(&a->candidates[i].member->topics, topic_name(topic)))
            continue;
        a->readers[pool.members_count] = &a->candidates[i];
        add_previous(a, &pool, partitions);
        pool.members_count++;
    }
    int32_t count;
    const struct share_assignment *assignments = share_assign(&pool, &a->shard->scratch, &count);
    for (int32_t i = 0; i < count; i++)
        partition_set_add(&a->readers[assignments[i].member]->next,
                          partitions->items[assignments[i].partition]);
}

// Members with one subscription form one pool. Otherwise each topic is a pool of its own.
static void assign(const struct assignment *a, const struct partition_set *assignable)
{
    bool homogeneous = true;
    for (int32_t i = 1; i < a->count; i++)
        homogeneous &= name_set_equal(&a->candidates[i].member->topics, &a->candidates[0].member->topics);
    for (int32_t from = 0, to = 0; from < assignable->count; from = to) {
        struct uuid topic = assignable->items[from].topic;
        while (to < assignable->count && (homogeneous || uuid_equal(assignable->items[to].topic, topic)))
            to++;
        assign_pool(a, &(struct partition_set){.items = assignable->items + from, .count = to - from},
                    homogeneous ? NULL : image_topic(a->shard->image, topic));
    }
}

static struct assignment begin_assignment(struct share_group *c)
{
    struct assignment a = {.shard = c->group->shard};
    struct arena *scratch = &a.shard->scratch;
    a.candidates = ARENA_ARRAY(scratch, a.candidates, roster_count(&c->roster));
    size_t assignments = 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        a.candidates[a.count++].member = share_group_member_at(it);
        assignments += (size_t)share_group_member_at(it)->target.count;
    }
    a.readers = arena_alloc(scratch, (size_t)a.count * sizeof(void *));
    a.previous = ARENA_ARRAY(scratch, a.previous, assignments);
    return a;
}

static bool has_targets(struct share_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (share_group_member_at(it)->target.count > 0)
            return true;
    }
    return false;
}

// Changes within the interval share one run of the assignor, but a group's first partitions do not wait.
int64_t share_group_target_delay_ms(struct share_group *c)
{
    if (!has_targets(c))
        return 0;
    time_ms now = c->group->shard->wall;
    int32_t interval_ms = share_group_settings(c).assignment_interval_ms;
    return c->target_time <= now && c->target_time > now - interval_ms ? c->target_time + interval_ms - now
                                                                       : 0;
}

void share_group_update_target(struct share_group *c)
{
    if (c->target_epoch >= c->epoch || share_group_target_delay_ms(c) > 0)
        return;
    if (shard_timer_running(&c->join_wait) && share_group_settings(c).assignment_interval_ms > 0)
        return; // a run without the partitions that are about to be ready would delay them by an interval
    struct assignment a = begin_assignment(c);
    struct partition_set assignable = list_assignable(c, list_topics(c));
    assign(&a, &assignable);
    for (int32_t i = 0; i < a.count; i++) {
        struct share_group_member *m = a.candidates[i].member;
        bool changed = !m->has_target || !partition_set_equal(&m->target, &a.candidates[i].next);
        partition_set_free(&m->target);
        m->target = a.candidates[i].next;
        if (changed)
            share_group_write_target(m);
    }
    c->target_epoch = c->epoch;
    c->target_time = a.shard->wall;
    share_group_write_target_epoch(c);
    log_info(a.shard->log, "group", "share assignment computed",
             "group=" SLICE_FMT " epoch=%d members=%d partitions=%d", SLICE_ARG(c->group->id), c->epoch,
             a.count, assignable.count);
    partition_set_free(&assignable);
}

// While the targets are behind the group, they can have topics that are gone or no longer subscribed.
bool share_group_reconcile(struct share_group_member *m)
{
    const struct share_group *c = m->group;
    bool advances = m->epoch != c->target_epoch;
    if (!advances && c->target_epoch >= c->epoch)
        return false;
    struct partition_set next = {0};
    bool wanted = false;
    for (int32_t i = 0; i < m->target.count; i++) {
        const struct assigned_partition *p = &m->target.items[i];
        if (i == 0 || !uuid_equal(p->topic, p[-1].topic)) {
            const struct image_topic *t = image_topic(c->group->shard->image, p->topic);
            wanted = t && name_set_has(&m->topics, topic_name(t));
        }
        if (wanted)
            partition_set_add(&next, *p);
    }
    bool changed = !partition_set_equal(&next, &m->assigned);
    partition_set_free(&m->assigned);
    m->assigned = next;
    if (advances) {
        m->previous_epoch = m->epoch;
        m->epoch = c->target_epoch;
    }
    if (advances || changed)
        share_group_write_assignment(m);
    return changed;
}
