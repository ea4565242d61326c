// SPDX-License-Identifier: Apache-2.0
// Finds the partitions that are new to a group, and writes their first offsets.
#include "core/group/new_partitions.h"

#include "core/controller/undo/positions.h"
#include "core/group/classic.h"
#include "core/group/footprint.h"
#include "core/group/offsets.h"
#include "core/metadata/delta.h"
#include "core/metadata/topic_copy.h"
#include "core/metadata/topic_order.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/audit.h"

// A topic is recent for one to two of these. Clients refresh their metadata every five or ten minutes.
#define RECENT_MS 900000

// `before` is the image that the group has seen last.
static partition_id first_new_partition(const struct group *g, const struct image_topic *t,
                                        const struct image *before)
{
    const struct topic_offsets *stored = offsets_of(g, topic_name(t));
    if (stored && stored->known_partitions > 0)
        return stored->known_partitions;
    uint64_t ordinal = topic_ordinal(t);
    if (!stored && ordinal >= g->first_topic_seen && ordinal >= group_shard_of(g->shard)->recent_topics.first)
        return 0;
    const struct image_topic *former = image_topic(before, topic_id(t));
    return topic_partition_count(former ? former : t);
}

// An undo, a mirror or a restore brings the group's real offsets, and would not replace ours.
static bool are_offsets_coming(const struct group *g, const struct image_topic *t)
{
    struct event undo;
    return topic_follows_source(g->shard->image, topic_id(t)) || offsets_are_orphans(g, topic_name(t)) ||
           positions_find_undo(g->shard->image, topic_id(t), &undo);
}

static void start_topic(struct group *g, const struct image_topic *t, const struct image *before)
{
    struct shard *s = g->shard;
    partition_id first = first_new_partition(g, t, before), count = topic_partition_count(t);
    if (first >= count || are_offsets_coming(g, t) ||
        !group_may_grow(s, g, g->id, (int64_t)(count - first) * FOOTPRINT_OFFSET_BYTES))
        return;
    time_ms consumed_at = g->consumed_at;
    struct kp_unknown_tags tags = offsets_first_use_tags(g, g->leftover.user, &s->scratch);
    int32_t started = 0;
    for (partition_id i = first; i < count; i++) {
        if (offsets_find(offsets_of(g, topic_name(t)), i) || offsets_are_pending(g, topic_name(t), i))
            continue;
        struct kp_offset_commit_value value = {.leader_epoch = -1,
                                               .metadata = SLICE_LIT(""),
                                               .commit_timestamp = s->wall,
                                               .expire_timestamp = -1,
                                               .topic_id = topic_id(t),
                                               .unknown_tags = tags};
        kp_tag_add_known_partitions(&value.unknown_tags, i + 1, &s->scratch);
        offsets_write(g, topic_name(t), i, &value);
        journal_boundary(&s->journal);
        started++;
    }
    g->consumed_at = consumed_at;
    if (started > 0)
        log_info(s->log, "group", "new partitions start at their beginning",
                 "group=%s topic=" SLICE_FMT " partitions=%d", AUDIT_TEXT(g->id), SLICE_ARG(topic_name(t)),
                 started);
}

static void start_subscribed(struct group *g, const struct image *before)
{
    if (g->share || group_is_empty(g))
        return;
    struct hmap names;
    hmap_init_for_peers(&names, HMAP_SLICE);
    bool are_known = group_subscribed_topics(g, &names);
    size_t at = 0;
    for (const struct hmap_slot *slot; are_known && (slot = hmap_next(&names, &at));) {
        const struct image_topic *t = image_topic_named(g->shard->image, slot->key.slice);
        if (t)
            start_topic(g, t, before);
    }
    hmap_fini(&names);
}

void new_partitions_start(struct group *g)
{
    start_subscribed(g, g->shard->image);
}

// The group would get these offsets when a member returns. But an undo, a backup or a mirror copies only the
// offsets that exist, and the copy would not know that the partition is new. A consumer that assigns itself
// never had a membership, and would lag in such a partition for ever.
static void start_absent(struct group *g, const struct image *before)
{
    if (!group_reconciled(g) && !(g->classic && g->classic->protocol_type.len > 0))
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *stored = slot->value;
        const struct image_topic *t = image_topic_named(g->shard->image, stored->name);
        if (t)
            start_topic(g, t, before);
    }
}

enum addition { ADDS_NOTHING, ADDS_TOPICS, EXTENDS_A_TOPIC };

static enum addition addition_of(const struct image_delta *delta)
{
    enum addition most = ADDS_NOTHING;
    for (const struct delta_partition *d = delta->partitions; d < delta->partitions + delta->partitions_count;
         d++) {
        if (d->before || !d->after)
            continue;
        if (image_topic(delta->from, topic_id(d->topic)))
            return EXTENDS_A_TOPIC;
        most = ADDS_TOPICS;
    }
    return most;
}

void new_partitions_follow(struct shard *s, const struct image_delta *delta)
{
    const struct hmap *groups = &group_shard_of(s)->groups;
    enum addition addition = hmap_count(groups) > 0 ? addition_of(delta) : ADDS_NOTHING;
    if (addition == ADDS_NOTHING)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(groups, &at)); shard_end_step(s)) {
        struct group *g = slot->value;
        if (group_is_empty(g))
            g->first_topic_seen = NO_TOPIC_ORDINAL;
        else if (g->first_topic_seen == NO_TOPIC_ORDINAL)
            g->first_topic_seen = image_next_ordinal(delta->from);
        if (!group_is_empty(g))
            start_subscribed(g, delta->from);
        else if (addition == EXTENDS_A_TOPIC)
            start_absent(g, delta->from);
    }
}

static void age_topics(struct shard *s, struct shard_timer *t)
{
    struct recent_topics *recent = &group_shard_of(s)->recent_topics;
    recent->first = recent->next_first;
    recent->next_first = image_next_ordinal(s->image);
    shard_timer_start(s, t, RECENT_MS, age_topics);
}

// Kafka and earlier releases store no partition count. All partitions of this moment are old then.
static void assume_known_partitions(struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        struct topic_offsets *stored = slot->value;
        const struct image_topic *t = image_topic_named(g->shard->image, stored->name);
        if (t && stored->known_partitions == 0)
            stored->known_partitions = topic_partition_count(t);
    }
}

void new_partitions_activate(struct shard *s)
{
    struct group_shard *gs = group_shard_of(s);
    gs->recent_topics.next_first = image_next_ordinal(s->image);
    age_topics(s, &gs->recent_topics.timer);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&gs->groups, &at)); shard_end_step(s))
        assume_known_partitions(slot->value);
}
