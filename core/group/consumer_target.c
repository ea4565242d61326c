// SPDX-License-Identifier: Apache-2.0
// The group epoch and the target assignment: what a consumer group subscribes to and who should own it.
#include <stdlib.h>

#include "core/group/footprint.h"

#define PARTITIONS_PER_MEMBER_FREE 8 // are assigned even if the memory budget is used up

static bool same_subscription(const struct consumer_member *a, const struct consumer_member *b)
{
    return name_set_equal(&a->topics, &b->topics) && slice_equal(a->regex, b->regex);
}

static void add_names(struct hmap *names, const struct name_set *set)
{
    for (int32_t i = 0; i < set->count; i++)
        hmap_put(names, set->names[i], &set->names[i]);
}

void consumer_subscribed_topics(struct consumer_group *c, struct hmap *names)
{
    const struct consumer_member *previous = NULL;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct consumer_member *m = consumer_member_at(it);
        if (previous && same_subscription(m, previous))
            continue;
        const struct resolved_regex *r = consumer_find_regex(c, m->regex);
        add_names(names, &m->topics);
        if (r)
            add_names(names, &r->topics);
        previous = m;
    }
}

static int compare_topics(const void *a, const void *b)
{
    return memcmp(((const struct assignor_topic *)a)->id.b, ((const struct assignor_topic *)b)->id.b,
                  sizeof(struct uuid));
}

// Lists the subscribed topics that exist, in the order of a partition set.
static void list_topics(struct consumer_group *c, struct assignor_group *out)
{
    struct shard *s = c->group->shard;
    struct hmap names;
    hmap_init_for_peers(&names, HMAP_SLICE);
    consumer_subscribed_topics(c, &names);
    out->topics = ARENA_ARRAY(&s->scratch, out->topics, hmap_count(&names));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&names, &at));) {
        const struct image_topic *t = image_topic_named(s->image, slot->key.slice);
        if (t)
            out->topics[out->topics_count++] =
                (struct assignor_topic){.id = topic_id(t), .partitions_count = topic_partition_count(t)};
    }
    hmap_fini(&names);
    qsort(out->topics, (size_t)out->topics_count, sizeof *out->topics, compare_topics);
}

void consumer_update_epoch(struct consumer_group *c, bool changed)
{
    int64_t hash = consumer_hash_topics(c);
    c->topics_version = group_shard_of(c->group->shard)->topics_version;
    if (!changed && !c->target_is_stale && hash == c->topics_hash)
        return;
    rebalances_note(c->group, NULL,
                    c->target_is_stale ? "the group switched protocols"
                                       : "the subscribed topics or their partitions changed");
    c->target_is_stale = false;
    c->epoch++;
    c->topics_hash = hash;
    consumer_write_epoch(c);
}

// The assignor that most members name. A tie goes to the earlier one in group.consumer.assignors.
const struct assignor *consumer_assignor(struct consumer_group *c)
{
    const struct group_settings *settings = group_settings_of(c->group);
    int32_t votes[ASSIGNORS_COUNT] = {0};
    LIST_FOR_EACH(it, &c->roster.members)
    {
        int32_t choice = group_settings_assignor(settings, consumer_member_at(it)->assignor);
        if (choice >= 0)
            votes[choice]++;
    }
    int32_t winner = 0;
    for (int32_t i = 1; i < ASSIGNORS_COUNT; i++)
        if (votes[i] > votes[winner])
            winner = i;
    return settings->assignors[winner];
}

// ---- the assignor's input

static struct assignor_topic *find_topic(const struct assignor_group *spec, struct uuid id)
{
    struct assignor_topic key = {.id = id};
    return bsearch(&key, spec->topics, (size_t)spec->topics_count, sizeof key, compare_topics);
}

static bool is_last_subscriber(const struct assignor_topic *t, int32_t member)
{
    return t->subscribers_count > 0 && t->subscribers[t->subscribers_count - 1] == member;
}

static void subscribe(struct shard *s, const struct assignor_group *spec, int32_t member,
                      const struct name_set *names)
{
    for (int32_t i = 0; i < names->count; i++) {
        const struct image_topic *known = image_topic_named(s->image, names->names[i]);
        struct assignor_topic *t = known ? find_topic(spec, topic_id(known)) : NULL;
        if (!t || is_last_subscriber(t, member))
            continue;
        size_t count = (size_t)t->subscribers_count;
        if ((count & (count + 1)) == 0) // full: capacities are 0, 1, 3, 7, ...
            t->subscribers = memcpy(ARENA_ARRAY(&s->scratch, t->subscribers, 2 * count + 1), t->subscribers,
                                    count * sizeof *t->subscribers);
        t->subscribers[t->subscribers_count++] = member;
    }
}

static void add_member(struct assignor_group *spec, const struct consumer_member *m)
{
    struct shard *s = m->group->group->shard;
    int32_t member = spec->members_count++;
    spec->members[member] = (struct assignor_member){m->base.id, m->base.instance_id};
    if (!spec->homogeneous) {
        const struct resolved_regex *r = consumer_find_regex(m->group, m->regex);
        subscribe(s, spec, member, &m->topics);
        if (r)
            subscribe(s, spec, member, &r->topics);
    }
    for (int32_t i = 0; i < m->target.count; i++) {
        const struct assigned_partition *p = &m->target.items[i];
        const struct assignor_topic *t = find_topic(spec, p->topic);
        if (t && p->index >= 0 && p->index < t->partitions_count &&
            (spec->homogeneous || is_last_subscriber(t, member)))
            t->owners[p->index] = member;
    }
}

static struct assignor_group describe_group(struct consumer_group *c)
{
    struct arena *scratch = &c->group->shard->scratch;
    struct assignor_group spec = {.members = ARENA_ARRAY(scratch, spec.members, roster_count(&c->roster)),
                                  .homogeneous = true};
    int32_t *everybody = ARENA_ARRAY(scratch, everybody, roster_count(&c->roster));
    int32_t count = 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        spec.homogeneous &=
            same_subscription(consumer_member_at(it), consumer_member_at(list_first(&c->roster.members)));
        everybody[count] = count;
        count++;
    }
    list_topics(c, &spec);
    for (int32_t i = 0; i < spec.topics_count; i++) {
        struct assignor_topic *t = &spec.topics[i];
        t->subscribers = everybody;
        t->subscribers_count = spec.homogeneous ? count : 0;
        t->owners = ARENA_ARRAY(scratch, t->owners, t->partitions_count);
        for (int32_t p = 0; p < t->partitions_count; p++)
            t->owners[p] = ASSIGNOR_NO_OWNER;
    }
    LIST_FOR_EACH(it, &c->roster.members)
    {
        add_member(&spec, consumer_member_at(it));
    }
    return spec;
}

// ---- the assignor's output

void consumer_install_targets(struct consumer_group *c, const struct partition_set *targets)
{
    new_partitions_start(c->group);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        struct consumer_member *m = consumer_member_at(it);
        bool changed = !m->has_target || !partition_set_equal(&m->target, targets);
        partition_set_free(&m->target);
        m->target = *targets++;
        if (changed)
            c->kind->write_target(m);
    }
    c->target_epoch = c->epoch;
    c->target_time = c->group->shard->wall;
    c->kind->write_target_epoch(c);
}

static struct partition_set *targets_of(struct consumer_group *c, const struct assignor_group *spec)
{
    struct partition_set *target = ARENA_ARRAY(&c->group->shard->scratch, target, spec->members_count);
    for (int32_t i = 0; i < spec->topics_count; i++) {
        const struct assignor_topic *t = &spec->topics[i];
        for (int32_t p = 0; p < t->partitions_count; p++)
            partition_set_add(&target[t->owners[p]], (struct assigned_partition){.topic = t->id, .index = p});
    }
    return target;
}

// One short subscription can stand for very many partitions.
static int64_t target_growth(struct consumer_group *c, const struct assignor_group *spec)
{
    int64_t partitions = 0;
    for (int32_t i = 0; i < spec->topics_count; i++)
        partitions += spec->topics[i].partitions_count;
    if (partitions <= (int64_t)spec->members_count * PARTITIONS_PER_MEMBER_FREE)
        return 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        partitions -= consumer_member_at(it)->target.count;
    }
    return partitions * FOOTPRINT_PARTITION_BYTES;
}

bool consumer_assigned_within(const struct consumer_group *c, int32_t interval_ms)
{
    time_ms wall = c->group->shard->wall;
    return c->target_time <= wall && c->target_time > wall - interval_ms;
}

void consumer_update_target(struct consumer_group *c)
{
    struct shard *s = c->group->shard;
    if (c->target_epoch >= c->epoch)
        return;
    if (consumer_assigned_within(c, group_consumer_settings(c->group).assignment_interval_ms))
        return; // changes within the interval share one run of the assignor
    const struct assignor *assignor = consumer_assignor(c);
    struct assignor_group spec = describe_group(c);
    if (!group_may_grow(s, c->group, c->group->id, target_growth(c, &spec))) {
        c->target_time = s->wall; // the members keep what they have until the next attempt
        return;
    }
    assignor->assign(&spec, &s->scratch);
    consumer_install_targets(c, targets_of(c, &spec));
    log_info(s->log, "group", "target assignment computed",
             "group=" SLICE_FMT " epoch=%d members=%d topics=%d assignor=%s", SLICE_ARG(c->group->id),
             c->epoch, spec.members_count, spec.topics_count, assignor->name);
}
