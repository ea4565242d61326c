// SPDX-License-Identifier: Apache-2.0
// Sorts the brokers' kept logs by event, and makes each event's details of them.
#include "core/recovery/undo/restored_events.h"

#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/removal.h"
#include "core/controller/undo/topic_deleted.h"
#include "core/metadata/topic_name.h"

// A kept log on some broker's disk.
struct found {
    const copy_kept_log *log;
    broker_id broker;
};

// What all brokers have listed.
struct listing {
    const struct founding *f;
    const struct image *backup;
    struct record_list *records;
    struct found *kept; // sorted by event, partition and broker
    size_t kept_count;
    struct hmap live; // topic tag -> a copy_log that is in place
    struct hmap old;  // topic tag -> the backup's topic
    time_ms time;     // of the newest copy
    bool has_groups;
};

// The kept logs of one event.
struct kept_event {
    struct event event;
    const struct found *first, *end;
    const struct image_topic *old; // NULL: the backup lacks the topic
    bool is_live;                  // a broker has a log of the topic in place
    int32_t partitions_count;
};

static uint32_t tag_of(struct uuid topic)
{
    return bytes_load_be32(topic.b);
}

static int by_event(const void *left, const void *right)
{
    const struct found *a = left, *b = right;
    if (a->log->event != b->log->event)
        return a->log->event < b->log->event ? -1 : 1;
    if (a->log->partition != b->log->partition)
        return a->log->partition < b->log->partition ? -1 : 1;
    return (a->broker > b->broker) - (a->broker < b->broker);
}

// An event from before the backup is either in it, or had ended by then. Only a trim can have grown since.
static bool may_be_news(const struct image *backup, const copy_kept_log *log)
{
    struct event e;
    return log->event > image_offset(backup) ||
           (event_find(backup, log->event, &e) && e.state == EVENT_KEPT && removal_is_trim(backup, &e) &&
            tag_of(e.topic_id) == (uint32_t)log->topic_tag);
}

static void take_copy(struct listing *l, const struct kp_metadata_copy_header *node)
{
    l->time = node->time_ms > l->time ? node->time_ms : l->time;
    for (int32_t i = 0; i < node->logs_count; i++) {
        (void)hmap_put_u64(&l->live, tag_of(node->logs[i].topic_id), &node->logs[i]);
        l->has_groups |= slice_equal_str(node->logs[i].topic, TOPIC_CONSUMER_OFFSETS);
    }
    for (int32_t i = 0; node->node_id >= 0 && i < node->kept_logs_count; i++) {
        const copy_kept_log *log = &node->kept_logs[i];
        if (may_be_news(l->backup, log) && log->partition >= 0 && log->partition < UNDO_PARTITIONS_MAX &&
            !topic_name_check(log->topic))
            l->kept[l->kept_count++] = (struct found){log, node->node_id};
    }
}

static bool begins_with(struct slice name, struct slice prefix)
{
    return private_state_take_prefix(&name, prefix);
}

// A kept log's name has only the first bytes of the topic's id, and brokers compare no more of it.
static struct uuid id_of_tag(uint32_t tag)
{
    struct uuid id = UUID_ZERO;
    bytes_store_be32(id.b, tag);
    id.b[4] = 1; // so that it is not a reserved one
    return id;
}

static struct kept_event event_at(const struct listing *l, const struct found *first)
{
    const copy_kept_log *log = first->log;
    uint32_t tag = (uint32_t)log->topic_tag;
    struct kept_event k = {.event = {.id = log->event,
                                     .type = EVENT_TOPIC_DELETED,
                                     .state = EVENT_KEPT,
                                     .time = l->time,
                                     .topic_id = id_of_tag(tag),
                                     .subject = log->topic,
                                     .by = SLICE_LIT("")},
                           .first = first};
    for (k.end = first; k.end < l->kept + l->kept_count && k.end->log->event == log->event; k.end++) {
        k.partitions_count = k.end->log->partition + 1;
        if (k.end->log->has_segments)
            k.event.type = EVENT_RECORDS_REMOVED;
    }
    const struct image_topic *old = hmap_get_u64(&l->old, tag);
    const copy_log *live = hmap_get_u64(&l->live, tag);
    k.is_live = live && begins_with(live->topic, log->topic);
    if (old && begins_with(topic_name(old), log->topic)) {
        k.old = old;
        k.event.topic_id = topic_id(old);
        k.event.subject = topic_name(old);
        if (topic_partition_count(old) > k.partitions_count)
            k.partitions_count = topic_partition_count(old);
    } else if (k.is_live) {
        k.event.topic_id = live->topic_id;
        k.event.subject = live->topic;
    }
    return k;
}

static bool has_records(const struct kept_event *k)
{
    for (const struct found *at = k->first; at < k->end; at++)
        if (k->event.type == EVENT_TOPIC_DELETED ? at->log->has_log : at->log->removed_to > 0)
            return true;
    return false;
}

// The brokers that have a kept log of the partition. *at moves on to the next partition's.
static struct broker_list take_keepers(const struct kept_event *k, const struct found **at,
                                       partition_id index, struct arena *arena)
{
    const struct found *first = *at;
    while (*at < k->end && (*at)->log->partition == index)
        (*at)++;
    struct broker_list keepers = broker_list_create(arena, (int32_t)(*at - first));
    for (const struct found *f = first; f < *at; f++)
        if (!broker_list_has(keepers, f->broker))
            keepers.ids[keepers.count++] = f->broker;
    return keepers;
}

static void set_detail(const struct listing *l, const struct kept_event *k, const char *key,
                       const char *value)
{
    event_set_detail(l->records, k->event.id, slice_str(key), slice_str(value));
}

// ---- a deletion

// The backup's replicas fill the places that no holder has. Without a holder they all count as holders,
// because a broker that was not reached may have the log. One that lacks it reports that.
static struct kept_partition place(const struct kept_event *k, partition_id index, struct broker_list holders,
                                   struct arena *arena)
{
    const struct image_partition *p = k->old ? topic_partition(k->old, index) : NULL;
    struct broker_list old = p ? PARTITION_LIST(p, replicas) : broker_list_of(&k->first->broker, 1);
    if (holders.count == 0)
        return (struct kept_partition){old, old};
    struct broker_list staying = broker_list_minus(arena, old, broker_list_minus(arena, old, holders));
    holders = broker_list_union(arena, staying, holders); // in the former order of preference
    struct broker_list replicas = broker_list_union(arena, holders, old);
    int32_t places = old.count - (p ? partition_move_surplus(p) : 0);
    replicas.count = places > holders.count ? places : holders.count;
    return (struct kept_partition){replicas, holders};
}

static void store_deletion(const struct listing *l, const struct kept_event *k)
{
    struct arena *arena = l->records->arena;
    struct kept_partition *partitions = arena_alloc(arena, (size_t)k->partitions_count * sizeof *partitions);
    const struct found *at = k->first;
    for (partition_id i = 0; i < k->partitions_count; i++)
        partitions[i] = place(k, i, take_keepers(k, &at, i, arena), arena);
    (void)kept_partitions_store(l->records, l->backup, k->event.id, partitions, k->partitions_count);
    leader_epoch epoch = 0;
    for (at = k->first; at < k->end; at++)
        if (at->log->leader_epoch > epoch && at->log->leader_epoch < INT32_MAX - (2 * FOUNDING_EPOCH_JUMP))
            epoch = at->log->leader_epoch;
    event_set_detail(l->records, k->event.id, DELETED_EPOCH_KEY,
                     slice_str(arena_printf(arena, "%d", epoch + FOUNDING_EPOCH_JUMP)));
    if (k->old) {
        topic_deleted_store_configs(l->backup, &k->event, l->records);
    } else { // as for an adopted topic
        set_detail(l, k, DELETED_CONFIG_PREFIX "cleanup.policy", "delete");
        set_detail(l, k, DELETED_CONFIG_PREFIX "retention.ms", "-1");
        set_detail(l, k, DELETED_CONFIG_PREFIX "retention.bytes", "-1");
    }
}

// The image still has what the backup stores under the topic's name, which a later topic would inherit.
static void remove_topic(struct record_list *records, const struct image_topic *t)
{
    struct kp_topic_record *added = &record_list_add(records, METADATA_TOPIC, 0)->body.topic;
    added->name = topic_name(t);
    added->topic_id = topic_id(t);
    record_list_add(records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = topic_id(t);
}

// ---- a removal

// Adds what the kept segments have beyond the backup's ranges. False: they have nothing more.
static bool store_ranges(const struct listing *l, const struct kept_event *k)
{
    bool has_grown = false;
    for (const struct found *at = k->first; at < k->end;) {
        const struct found *first = at;
        (void)take_keepers(k, &at, first->log->partition, l->records->arena);
        struct removed_range all = {RANGE_OPEN, 0};
        for (const struct found *f = first; f < at; f++) {
            if (f->log->removed_from < 0 || f->log->removed_to <= f->log->removed_from)
                continue;
            all.from = f->log->removed_from < all.from ? f->log->removed_from : all.from;
            all.to = f->log->removed_to > all.to ? f->log->removed_to : all.to;
        }
        struct partition_removal p = removal_of_partition(l->backup, k->event.id, first->log->partition);
        if (all.to <= removed_ranges_end(&p.ranges))
            continue;
        p.trims += p.trims == 0;
        removed_ranges_add(&p.ranges, all.from, all.to);
        removal_store_partition(l->records, k->event.id, first->log->partition, &p);
        has_grown = true;
    }
    if (has_grown)
        event_set_detail(l->records, k->event.id, REMOVAL_RESTORED_KEY, SLICE_LIT("yes"));
    return has_grown;
}

static void store_removal(const struct listing *l, const struct kept_event *k)
{
    struct arena *arena = l->records->arena;
    int32_t factor = 1;
    for (const struct found *at = k->first; at < k->end;) {
        struct broker_list keepers = take_keepers(k, &at, at->log->partition, arena);
        factor = keepers.count > factor ? keepers.count : factor;
    }
    (void)store_ranges(l, k);
    set_detail(l, k, "cause", "trim");
    set_detail(l, k, "shape", arena_printf(arena, "%d %d", k->partitions_count, factor));
    int64_t round = removal_present_round(l->backup, k->event.topic_id);
    if (round > 0)
        event_set_detail(l->records, k->event.id, REMOVAL_ROUND_KEY,
                         slice_str(arena_printf(arena, "%lld", (long long)round)));
}

// ---- all events

static void note_event(const struct listing *l, const struct event *e)
{
    strbuf_printf(
        l->f->notes, SLICE_FMT ": %s since the backup; the records stay kept for 'kraft-admin undo %lld'\n",
        SLICE_ARG(e->subject), e->type == EVENT_TOPIC_DELETED ? "deleted" : "trimmed", (long long)e->id);
}

// A broker that was down at a deletion still has its logs in place, and the restore makes a topic of them.
// The event must not have that topic's id, or the broker would take them for deleted ones.
static void store_event(const struct listing *l, struct kept_event k, struct hmap *deleted)
{
    bool is_deletion = k.event.type == EVENT_TOPIC_DELETED;
    if (is_deletion && k.is_live)
        k.event.topic_id = id_of_tag(tag_of(k.event.topic_id));
    else if (is_deletion && k.old && !hmap_put_uuid(deleted, topic_id(k.old), deleted))
        remove_topic(l->records, k.old);
    event_store(l->records, &k.event);
    (is_deletion ? store_deletion : store_removal)(l, &k);
    if (l->has_groups)
        positions_mark_lost(l->records, k.event.id);
    note_event(l, &k.event);
}

// A later trim can have joined an event of the backup. With the backup's ranges, the undo would leave its
// records out without a word, and the brokers would then erase them.
static void extend_trim(const struct listing *l, const struct kept_event *k)
{
    if (!store_ranges(l, k))
        return;
    event_set_detail(l->records, k->event.id, REMOVAL_JOINED_KEY,
                     slice_str(arena_printf(l->records->arena, "%lld", (long long)l->time)));
    note_event(l, &k->event);
}

void restored_events_store(const struct founding *f, struct record_list *records, struct hmap *deleted)
{
    struct listing l = {.f = f, .backup = f->source->image, .records = records};
    size_t room = 1;
    for (size_t i = 0; i < f->count; i++)
        room += (size_t)f->copies[i]->header.kept_logs_count;
    l.kept = arena_alloc(records->arena, room * sizeof *l.kept);
    l.has_groups = image_topic_named(l.backup, SLICE_LIT(TOPIC_CONSUMER_OFFSETS)) != NULL;
    hmap_init(&l.live, HMAP_U64);
    hmap_init(&l.old, HMAP_U64);
    for (size_t i = 0; i < f->count; i++)
        take_copy(&l, &f->copies[i]->header);
    for (const struct image_topic *t = NULL; (t = image_topic_next(l.backup, t)) != NULL;)
        (void)hmap_put_u64(&l.old, tag_of(topic_id(t)), (void *)(uintptr_t)t);
    qsort(l.kept, l.kept_count, sizeof *l.kept, by_event);
    for (const struct found *at = l.kept; at < l.kept + l.kept_count;) {
        struct kept_event k = event_at(&l, at);
        if (k.event.id <= image_offset(l.backup))
            extend_trim(&l, &k);
        else if (has_records(&k))
            store_event(&l, k, deleted);
        at = k.end;
    }
    hmap_fini(&l.old);
    hmap_fini(&l.live);
}
