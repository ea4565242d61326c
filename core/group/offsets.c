// SPDX-License-Identifier: Apache-2.0
// Stores committed offsets and removes those that are orphaned or past their retention (KIP-211).
#include "core/group/offsets.h"

#include "core/base/mem.h"
#include "core/group/classic.h"

#define RECORD_VERSION 4
#define RECORD_VERSION_WITH_EXPIRY 1 // the only one that has the field

static int32_t lower_bound(const struct topic_offsets *t, partition_id partition)
{
    int32_t low = 0;
    for (int32_t high = t->count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        if (t->items[middle].partition < partition)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct committed_offset *offsets_find(const struct topic_offsets *t, partition_id partition)
{
    if (!t)
        return NULL;
    int32_t at = lower_bound(t, partition);
    return at < t->count && t->items[at].partition == partition ? &t->items[at] : NULL;
}

static struct committed_offset *find_or_add(struct group *g, struct slice topic, partition_id partition)
{
    struct topic_offsets *t = hmap_get(&g->offsets, topic);
    if (!t) {
        t = mem_zalloc(sizeof *t);
        text_set(&t->name, topic);
        hmap_put(&g->offsets, t->name, t);
    }
    int32_t at = lower_bound(t, partition);
    if (at < t->count && t->items[at].partition == partition)
        return &t->items[at];
    if (t->count == t->cap) {
        t->cap += t->cap / 2 + 1;
        t->items = mem_realloc(t->items, (size_t)t->cap * sizeof *t->items);
    }
    memmove(t->items + at + 1, t->items + at, (size_t)(t->count++ - at) * sizeof *t->items);
    t->items[at] = (struct committed_offset){.partition = partition};
    return &t->items[at];
}

static void free_topic(struct group *g, struct topic_offsets *t)
{
    hmap_remove(&g->offsets, t->name);
    for (int32_t i = 0; i < t->count; i++)
        text_free(&t->items[i].metadata);
    text_free(&t->name);
    mem_free(t->items);
    mem_free(t);
}

static void remove_offset(struct group *g, struct slice topic, partition_id partition)
{
    struct topic_offsets *t = hmap_get(&g->offsets, topic);
    if (!offsets_find(t, partition))
        return;
    int32_t at = lower_bound(t, partition);
    text_free(&t->items[at].metadata);
    memmove(t->items + at, t->items + at + 1, (size_t)(--t->count - at) * sizeof *t->items);
    if (t->count == 0)
        free_topic(g, t);
}

void offsets_replay(struct group *g, struct slice topic, partition_id partition,
                    const struct kp_offset_commit_value *value)
{
    if (!value) {
        remove_offset(g, topic, partition);
        return;
    }
    struct committed_offset *o = find_or_add(g, topic, partition);
    o->epoch = value->leader_epoch;
    o->offset = value->offset;
    o->committed_at = value->commit_timestamp;
    o->expires_at = value->expire_timestamp;
    o->topic_id = value->topic_id;
    text_set(&o->metadata, value->metadata);
}

void offsets_write(struct group *g, struct slice topic, partition_id partition,
                   const struct kp_offset_commit_value *value)
{
    int16_t version = value && value->expire_timestamp != -1 ? RECORD_VERSION_WITH_EXPIRY : RECORD_VERSION;
    group_write(g, (struct record_key){RECORD_OFFSET, topic, partition}, value, version);
    if (!value)
        journal_boundary(&g->shard->journal); // deletions need not be atomic, and there may be very many
    g->offsets_position = g->shard->journal.position;
    offsets_replay(g, topic, partition, value);
}

void offsets_free(struct group *g)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));)
        free_topic(g, slot->value);
    hmap_fini(&g->offsets);
}

// ---- deletion

typedef bool offset_filter(const struct group *g, struct slice topic, const struct committed_offset *o);

// Deletes what `doomed` selects (NULL: everything), except in the topics of `spared`. Returns how many.
static int32_t delete_where(struct group *g, offset_filter *doomed, const struct hmap *spared)
{
    int32_t deleted = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        struct topic_offsets *t = slot->value;
        if (spared && hmap_get(spared, t->name))
            continue;
        for (int32_t i = t->count - 1; i >= 0; i--) { // backwards: `t` is freed with its last offset
            if (!doomed || doomed(g, t->name, &t->items[i])) {
                offsets_write(g, t->name, t->items[i].partition, NULL);
                deleted++;
            }
        }
    }
    return deleted;
}

void offsets_delete_all(struct group *g)
{
    delete_where(g, NULL, NULL);
}

static bool is_orphan(const struct group *g, struct slice topic, const struct committed_offset *o)
{
    const struct image *image = g->shard->image;
    return uuid_is_zero(o->topic_id) ? !image_topic_named(image, topic) : !image_topic(image, o->topic_id);
}

void offsets_delete_orphans(struct group *g)
{
    delete_where(g, is_orphan, NULL);
}

// Retention counts from the commit, or from when the group became empty if that is later.
static bool is_expired(const struct group *g, struct slice topic, const struct committed_offset *o)
{
    if (o->expires_at != -1)
        return g->shard->wall >= o->expires_at;
    time_ms since = group_is_empty(g) && g->changed_at > o->committed_at ? g->changed_at : o->committed_at;
    return since <= g->shard->wall - group_settings_of(g)->retention_ms;
}

void offsets_expire(struct group *g)
{
    if (g->classic && g->classic->state != CLASSIC_EMPTY && g->classic->state != CLASSIC_STABLE)
        return; // subscriptions are changing
    struct hmap subscribed;
    hmap_init_for_peers(&subscribed, HMAP_SLICE);
    int32_t expired = group_subscribed_topics(g, &subscribed) ? delete_where(g, is_expired, &subscribed) : 0;
    hmap_fini(&subscribed);
    if (expired > 0)
        log_info(g->shard->log, "group", "offsets expired", "group=" SLICE_FMT " partitions=%d",
                 SLICE_ARG(g->id), expired);
}
