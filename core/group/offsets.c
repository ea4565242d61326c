// SPDX-License-Identifier: Apache-2.0
// Stores committed offsets and removes those that are orphaned.
#include "core/group/offsets.h"

#include "core/base/mem.h"
#include "core/group/footprint.h"
#include "core/protocol/kraft_tags.h"

#define RECORD_VERSION 4
#define RECORD_VERSION_WITH_EXPIRY 1 // the only one that has the field
#define PENDING_BYTES 512            // of an open transaction with its tables, without offsets

_Static_assert(sizeof(struct committed_offset) <= FOOTPRINT_OFFSET_BYTES, "the budget covers a whole offset");

static struct pending_offsets *pending_at(struct list_node *of_group)
{
    return LIST_ENTRY(of_group, struct pending_offsets, of_group);
}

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

static int64_t topic_bytes(const struct topic_offsets *t)
{
    return (int64_t)(sizeof *t + t->name.len) + FOOTPRINT_ENTRY_BYTES;
}

static void free_offset(struct topic_offsets *t, struct committed_offset *o)
{
    group_charge(t->group, -(FOOTPRINT_OFFSET_BYTES + (int64_t)(o->metadata.len + o->before_drill.len)));
    text_free(&o->metadata);
    text_free(&o->before_drill);
}

struct kp_unknown_tags offsets_first_use_tags(const struct group *g, uint64_t user, struct arena *arena)
{
    struct kp_unknown_tags tags = {0};
    if (leftover_kind_of(&g->leftover, g->shard->wall) == LEFTOVER_NONE)
        return tags;
    kp_tag_add_user(&tags, user, arena);
    kp_tag_add_first_use(&tags, g->leftover.first_used_at, offsets_exist(g), arena);
    return tags;
}

static struct committed_offset *find_or_add(struct group *g, struct hmap *topics, struct slice topic,
                                            partition_id partition, int32_t known_partitions)
{
    struct topic_offsets *t = hmap_get(topics, topic);
    if (!t) {
        t = mem_zalloc(sizeof *t);
        t->group = g;
        text_set(&t->name, topic);
        group_charge(g, topic_bytes(t));
        hmap_put(topics, t->name, t);
    }
    if (known_partitions > t->known_partitions)
        t->known_partitions = known_partitions;
    int32_t at = lower_bound(t, partition);
    if (at < t->count && t->items[at].partition == partition)
        return &t->items[at];
    group_charge(g, FOOTPRINT_OFFSET_BYTES);
    if (t->count == t->cap) {
        t->cap += t->cap / 2 + 1;
        t->items = mem_realloc(t->items, (size_t)t->cap * sizeof *t->items);
    }
    memmove(t->items + at + 1, t->items + at, (size_t)(t->count++ - at) * sizeof *t->items);
    t->items[at] = (struct committed_offset){.partition = partition};
    return &t->items[at];
}

static void free_topic(struct hmap *topics, struct topic_offsets *t)
{
    hmap_remove(topics, t->name);
    for (int32_t i = 0; i < t->count; i++)
        free_offset(t, &t->items[i]);
    group_charge(t->group, -topic_bytes(t));
    text_free(&t->name);
    mem_free(t->items);
    mem_free(t);
}

static void remove_offset(struct hmap *topics, struct slice topic, partition_id partition)
{
    struct topic_offsets *t = hmap_get(topics, topic);
    if (!offsets_find(t, partition))
        return;
    int32_t at = lower_bound(t, partition);
    free_offset(t, &t->items[at]);
    memmove(t->items + at, t->items + at + 1, (size_t)(--t->count - at) * sizeof *t->items);
    if (t->count == 0)
        free_topic(topics, t);
}

static void free_topics(struct hmap *topics)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));)
        free_topic(topics, slot->value);
    hmap_fini(topics);
}

static void store(struct group *g, struct committed_offset *o, const struct kp_offset_commit_value *value)
{
    o->order = ++group_shard_of(g->shard)->offsets_stored;
    if (!kp_tag_get_first_use(&value->unknown_tags, &g->leftover.first_used_at, &g->leftover.reused))
        g->leftover.first_used_at = 0;
    leftover_set_user(g->shard, &g->leftover, kp_tag_get_user(&value->unknown_tags));
    if (value->commit_timestamp > g->last_stored_at)
        g->last_stored_at = value->commit_timestamp;
    o->epoch = value->leader_epoch;
    o->offset = value->offset;
    o->read = (struct progress){0};
    o->committed_at = value->commit_timestamp;
    g->consumed_at = o->committed_at > g->consumed_at ? o->committed_at : g->consumed_at;
    o->expires_at = value->expire_timestamp;
    o->topic_id = value->topic_id;
    o->origin = kp_tag_get_offset_origin(&value->unknown_tags);
    group_charge(g, (int64_t)value->metadata.len - (int64_t)o->metadata.len);
    text_set(&o->metadata, value->metadata);
    struct slice before_drill = kp_tag_get(&value->unknown_tags, KP_TAG_BEFORE_DRILL);
    group_charge(g, (int64_t)before_drill.len - (int64_t)o->before_drill.len);
    if (before_drill.len > 0 || o->before_drill.len > 0)
        text_set(&o->before_drill, before_drill);
}

time_ms offsets_outside_commit_time(const struct group *g)
{
    return g->consumed_at > g->changed_at && group_is_empty(g) ? g->consumed_at : 0;
}

void offsets_replay(struct group *g, struct slice topic, partition_id partition,
                    const struct kp_offset_commit_value *value)
{
    if (value) {
        struct committed_offset *o =
            find_or_add(g, &g->offsets, topic, partition, kp_tag_get_known_partitions(&value->unknown_tags));
        commit_interval_add(&o->interval, o->committed_at, value->commit_timestamp);
        store(g, o, value);
        return;
    }
    remove_offset(&g->offsets, topic, partition);
    LIST_FOR_EACH(it, &g->pending)
    {
        remove_offset(&pending_at(it)->topics, topic, partition);
    }
}

static void write_record(struct group *g, struct slice topic, partition_id partition,
                         const struct kp_offset_commit_value *value)
{
    int16_t version = value && value->expire_timestamp != -1 ? RECORD_VERSION_WITH_EXPIRY : RECORD_VERSION;
    group_write(g, (struct record_key){RECORD_OFFSET, topic, partition}, value, version);
    if (!value)
        journal_boundary(&g->shard->journal); // deletions need not be atomic, and there may be very many
    g->offsets_position = g->shard->journal.position;
}

void offsets_write(struct group *g, struct slice topic, partition_id partition,
                   const struct kp_offset_commit_value *value)
{
    write_record(g, topic, partition, value);
    if (value) // no consumer commits it, so the interval stays
        store(
            g,
            find_or_add(g, &g->offsets, topic, partition, kp_tag_get_known_partitions(&value->unknown_tags)),
            value);
    else
        offsets_replay(g, topic, partition, NULL);
}

static struct progress read_up_to(const struct committed_offset *before, log_offset offset, time_ms time)
{
    struct progress read = before->read;
    if (before->committed_at > 0 && time > 0)
        progress_add(&read, before->offset, offset, time - before->committed_at);
    return read;
}

void offsets_advance(struct group *g, struct slice topic, partition_id partition,
                     const struct kp_offset_commit_value *value)
{
    write_record(g, topic, partition, value);
    struct committed_offset *o =
        find_or_add(g, &g->offsets, topic, partition, kp_tag_get_known_partitions(&value->unknown_tags));
    struct progress read = read_up_to(o, value->offset, value->commit_timestamp);
    commit_interval_add(&o->interval, o->committed_at, value->commit_timestamp);
    store(g, o, value);
    o->read = read;
}

int64_t offsets_read_per_hour(const struct committed_offset *o, time_ms now)
{
    int64_t idle_ms = o->committed_at > 0 ? now - o->committed_at : now;
    bool is_due = idle_ms > commit_interval_ms(&o->interval); // the last step may have been an early one
    return progress_per_hour(&o->read, is_due ? idle_ms : 0);
}

static void free_pending(struct pending_offsets *p)
{
    struct hmap *producers = &group_shard_of(p->group->shard)->pending;
    list_remove(&p->of_group);
    list_remove(&p->of_producer);
    if (list_is_empty(hmap_get_u64(producers, (uint64_t)p->producer_id)))
        mem_free(hmap_remove_u64(producers, (uint64_t)p->producer_id));
    free_topics(&p->topics);
    p->group->pending_count--;
    group_charge(p->group, -PENDING_BYTES);
    mem_free(p);
}

void offsets_free(struct group *g)
{
    LIST_FOR_EACH_SAFE(it, &g->pending)
    {
        free_pending(pending_at(it));
    }
    free_topics(&g->offsets);
}

bool offsets_exist(const struct group *g)
{
    LIST_FOR_EACH(it, &g->pending)
    {
        if (hmap_count(&pending_at(it)->topics) > 0)
            return true;
    }
    return hmap_count(&g->offsets) > 0;
}

// ---- transactions

static struct pending_offsets *find_or_add_pending(struct group *g, int64_t producer_id)
{
    struct hmap *producers = &group_shard_of(g->shard)->pending;
    struct list *groups = hmap_get_u64(producers, (uint64_t)producer_id);
    if (!groups) {
        groups = mem_alloc(sizeof *groups);
        list_init(groups);
        hmap_put_u64(producers, (uint64_t)producer_id, groups);
    }
    LIST_FOR_EACH(it, groups)
    {
        struct pending_offsets *p = LIST_ENTRY(it, struct pending_offsets, of_producer);
        if (p->group == g)
            return p;
    }
    struct pending_offsets *p = mem_alloc(sizeof *p);
    *p = (struct pending_offsets){.group = g, .producer_id = producer_id};
    hmap_init_for_peers(&p->topics, HMAP_SLICE);
    list_add_tail(&g->pending, &p->of_group);
    g->pending_count++;
    group_charge(g, PENDING_BYTES);
    list_add_head(groups, &p->of_producer);
    return p;
}

void offsets_replay_pending(struct group *g, int64_t producer_id, struct slice topic, partition_id partition,
                            const struct kp_offset_commit_value *value)
{
    store(g,
          find_or_add(g, &find_or_add_pending(g, producer_id)->topics, topic, partition,
                      kp_tag_get_known_partitions(&value->unknown_tags)),
          value);
}

void offsets_write_pending(struct group *g, int64_t producer_id, struct slice topic, partition_id partition,
                           const struct kp_offset_commit_value *value)
{
    group_write(g, (struct record_key){RECORD_OFFSET, topic, partition}, value, RECORD_VERSION);
    offsets_replay_pending(g, producer_id, topic, partition, value);
}

bool offsets_are_pending(const struct group *g, struct slice topic, partition_id partition)
{
    LIST_FOR_EACH(it, &g->pending)
    {
        if (offsets_find(hmap_get(&pending_at(it)->topics, topic), partition))
            return true;
    }
    return false;
}

static void commit_pending(struct pending_offsets *p)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&p->topics, &at));) {
        struct topic_offsets *t = slot->value;
        for (int32_t i = 0; i < t->count; i++) {
            struct committed_offset *o = find_or_add(p->group, &p->group->offsets, t->name,
                                                     t->items[i].partition, t->known_partitions);
            if (o->order > t->items[i].order)
                continue;
            struct committed_offset replaced = *o;
            *o = t->items[i];
            o->read = read_up_to(&replaced, o->offset, o->committed_at);
            o->interval = replaced.interval;
            commit_interval_add(&o->interval, replaced.committed_at, o->committed_at);
            t->items[i] = replaced; // freed with the rest
        }
    }
}

void offsets_end_transaction(struct shard *s, int64_t producer_id, bool commit)
{
    for (struct list *groups; (groups = hmap_get_u64(&group_shard_of(s)->pending, (uint64_t)producer_id));) {
        struct pending_offsets *p = LIST_ENTRY(groups->head.next, struct pending_offsets, of_producer);
        if (commit)
            commit_pending(p);
        p->group->offsets_position = s->journal.position;
        leftover_changed(s, &p->group->leftover);
        free_pending(p);
    }
}

// ---- deletion

typedef bool offset_filter(const struct group *g, struct slice topic, const struct committed_offset *o);

// Deletes what `should_delete` selects (NULL: everything).
static void delete_where(struct group *g, struct hmap *topics, offset_filter *should_delete)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));) {
        struct topic_offsets *t = slot->value;
        struct slice name = arena_dup_slice(&g->shard->scratch, t->name);
        for (int32_t i = t->count - 1; i >= 0; i--) // backwards: `t` is freed with its last offset
            if (!should_delete || should_delete(g, name, &t->items[i]))
                offsets_write(g, name, t->items[i].partition, NULL);
    }
}

static void delete_with_pending(struct group *g, offset_filter *should_delete)
{
    delete_where(g, &g->offsets, should_delete);
    LIST_FOR_EACH(it, &g->pending)
    {
        delete_where(g, &pending_at(it)->topics, should_delete);
    }
}

void offsets_delete_all(struct group *g)
{
    delete_with_pending(g, NULL);
}

static bool is_orphan(const struct group *g, struct slice topic, const struct committed_offset *o)
{
    const struct image *image = g->shard->image;
    return uuid_is_zero(o->topic_id) ? !image_topic_named(image, topic) : !image_topic(image, o->topic_id);
}

static bool is_unneeded_orphan(const struct group *g, struct slice topic, const struct committed_offset *o)
{
    return is_orphan(g, topic, o) && !hmap_get_uuid(&group_shard_of(g->shard)->history.awaited, o->topic_id);
}

void offsets_delete_orphans(struct group *g)
{
    delete_with_pending(g, is_unneeded_orphan);
}

// An offset of an old record has no topic id, and so says nothing once the name is taken again.
static bool are_orphans(const struct topic_offsets *t)
{
    int32_t i = 0;
    while (t && i < t->count - 1 && uuid_is_zero(t->items[i].topic_id))
        i++;
    return t && is_orphan(t->group, t->name, &t->items[i]);
}

bool offsets_are_orphans(const struct group *g, struct slice topic)
{
    LIST_FOR_EACH(it, &g->pending)
    {
        if (are_orphans(hmap_get(&pending_at(it)->topics, topic)))
            return true;
    }
    return are_orphans(hmap_get(&g->offsets, topic));
}

const struct topic_offsets *offsets_of(const struct group *g, struct slice topic)
{
    const struct topic_offsets *t = hmap_get(&g->offsets, topic);
    return hmap_count(&group_shard_of(g->shard)->history.awaited) > 0 && are_orphans(t) ? NULL : t;
}

static void delete_topic_in(struct group *g, const struct hmap *topics, struct slice topic)
{
    for (const struct topic_offsets *t; (t = hmap_get(topics, topic));)
        offsets_write(g, topic, t->items[t->count - 1].partition, NULL);
}

void offsets_delete_topic(struct group *g, struct slice topic)
{
    delete_topic_in(g, &g->offsets, topic);
    LIST_FOR_EACH(it, &g->pending)
    {
        delete_topic_in(g, &pending_at(it)->topics, topic);
    }
}
