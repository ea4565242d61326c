// SPDX-License-Identifier: Apache-2.0
// Stores the event of a deleted topic, and undoes it.
#include "core/controller/undo/topic_deleted.h"

#include "core/base/strbuf.h"
#include "core/controller/default_factor.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/topic_undo.h"
#include "core/controller/loss/lost_logs.h"
#include "core/metadata/topic_name.h"
#include "core/metadata/undo/undo_rule.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/security/authorize.h"
#include "core/metadata/cleanup_hold.h"

#define IDLE_GROUPS_MAX 1000
#define RECORDS_OF_BARE_EVENT 3
#define RECORDS_BESIDE_EVENT 3 // the deletion itself, and the autopilot's note of it
#define RESERVED_RECORDS_MAX (CONTROLLER_RECORDS_MAX * 9 / 10) // leaves room for the timeline
#define DETAIL_BYTES_MAX (2U << 20) // of one request; the rest of its batch needs room too

// ---- the deletion -----------------------------------------------------------------------------------------
static void add_holder(const struct controller *c, const struct image_topic *t, partition_id index,
                       broker_id id, struct broker_list *holders)
{
    if (id != LEADER_NONE && !broker_list_has(*holders, id) &&
        log_mark_of(c->image, t, index, id) == LOG_MARK_NONE)
        holders->ids[holders->count++] = id;
}

// The leader comes first, since it may have records that were acknowledged with acks=1. The old and the new
// replicas of a move together would raise the replication factor. So a move is cancelled, or else completed
// if only its new replicas are whole.
static struct kept_partition kept_partition_of(struct controller *c, const struct image_topic *t,
                                               partition_id index)
{
    const struct image_partition *p = topic_partition(t, index);
    struct broker_list holders = broker_list_create(c->arena, p->isr_count + p->elr_count);
    add_holder(c, t, index, p->leader, &holders);
    for (int32_t i = 0; i < p->isr_count; i++)
        add_holder(c, t, index, partition_isr(p)[i], &holders);
    for (int32_t i = 0; i < p->elr_count && controller__elr_enabled(c->image); i++)
        add_holder(c, t, index, partition_elr(p)[i], &holders);
    bool completes = holders.count > 0 && broker_list_missing(holders, PARTITION_LIST(p, adding)) == 0;
    struct broker_list dropped = completes ? PARTITION_LIST(p, removing) : PARTITION_LIST(p, adding);
    struct broker_list replicas = broker_list_minus(c->arena, PARTITION_LIST(p, replicas), dropped);
    // A move that was given another target drops some of its new replicas too, which may be all holders.
    if (completes && replicas.count > 0 && broker_list_missing(holders, replicas) == holders.count)
        replicas.ids[replicas.count - 1] = holders.ids[0];
    return (struct kept_partition){
        replicas, broker_list_minus(c->arena, holders, broker_list_minus(c->arena, holders, replicas))};
}

// The throttles of a move end with it.
static bool is_throttle(struct slice key)
{
    return slice_equal_str(key, "leader.replication.throttled.replicas") ||
           slice_equal_str(key, "follower.replication.throttled.replicas");
}

void topic_deleted_store_configs(const struct image *image, const struct event *e,
                                 struct record_list *records)
{
    const struct image_config *own = image_config(image, CONFIG_RESOURCE_TOPIC, e->subject);
    for (int32_t i = 0; own && i < own->entries_count; i++) {
        const struct image_config_entry *entry = &own->entries[i];
        if (!is_throttle(entry->key))
            event_set_detail(
                records, e->id,
                slice_str(arena_printf(records->arena, DELETED_CONFIG_PREFIX "%.*s", SLICE_ARG(entry->key))),
                entry->value);
    }
}

// Returns why the topic cannot come back, or NULL. *bytes counts the details of the request.
static const char *store_details(struct controller *c, const struct event *e, const struct image_topic *t,
                                 size_t *bytes, struct record_list *records)
{
    int32_t count = topic_partition_count(t);
    struct kept_partition *partitions = arena_alloc(c->arena, ((size_t)count + 1) * sizeof *partitions);
    leader_epoch epoch = 0;
    bool has_holder = false;
    for (partition_id i = 0; i < count; i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!p)
            return arena_printf(c->arena, "it had no partition %d", i);
        partitions[i] = kept_partition_of(c, t, i);
        has_holder |= partitions[i].holders.count > 0;
        epoch = p->epoch > epoch ? p->epoch : epoch;
    }
    if (!has_holder)
        return "no replica was known to be whole";
    uint32_t before = records->count;
    event_set_detail(records, e->id, DELETED_EPOCH_KEY, slice_str(arena_printf(c->arena, "%d", epoch)));
    struct topic_origin origin;
    if (topic_origin_find(c->image, topic_id(t), &origin))
        event_set_detail(records, e->id, DELETED_ORIGIN_KEY,
                         slice_str(arena_printf(c->arena, "%lld", (long long)origin.event)));
    if (topic_follows_cluster(c->image, topic_id(t)))
        event_set_detail(records, e->id, KEPT_FOLLOWS_KEY, SLICE_LIT("cluster"));
    if (cleanup_hold_covers(c->image, topic_id(t)))
        event_set_detail(records, e->id, KEPT_CLEANUP_KEY, SLICE_LIT("held"));
    topic_deleted_store_configs(c->image, e, records);
    positions_include_share_groups(records, c->image, e, e->time);
    bool fits = kept_partitions_store(records, c->image, e->id, partitions, count);
    size_t sum = *bytes;
    for (uint32_t i = before; i < records->count; i++)
        sum += records->items[i].body.config.name.len + records->items[i].body.config.value.len;
    if (!fits || sum > DETAIL_BYTES_MAX || records->count > CONTROLLER_RECORDS_MAX)
        return "the request deleted too much at once";
    *bytes = sum;
    return NULL;
}

// A client may delete thousands of topics in one request, and their events do not fit one batch. To delete
// them all the same would make most deletions final, although an undo is promised. So each event is tried
// out before its topic is deleted.
bool topic_deleted_reserve(struct controller *c, const struct image_topic *t, struct deletion_room *room,
                           struct record_list *records)
{
    if (controller__undo_ms(c) <= 0)
        return true;
    struct record_list trial;
    record_list_init(&trial, records->arena);
    struct event e = controller__event(c, EVENT_TOPIC_DELETED, topic_id(t), topic_name(t), &trial);
    size_t bytes = 0;
    event_store(&trial, &e);
    (void)store_details(c, &e, t, &bytes, &trial);
    uint32_t needed = room->records + trial.count + RECORDS_BESIDE_EVENT;
    if (room->records > 0 && (needed > RESERVED_RECORDS_MAX || room->bytes + bytes > DETAIL_BYTES_MAX / 2))
        return false;
    *room = (struct deletion_room){needed, room->bytes + bytes};
    return true;
}

void topic_deleted_store_events(struct controller *c, struct record_list *records)
{
    size_t bytes = 0;
    uint32_t count = controller__undo_ms(c) > 0 ? records->count : 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t before = records->count;
        if (records->items[i].type != METADATA_REMOVE_TOPIC ||
            before + RECORDS_OF_BARE_EVENT > CONTROLLER_RECORDS_MAX)
            continue;
        const struct image_topic *t = image_topic(c->image, records->items[i].body.remove_topic.topic_id);
        struct event e = controller__event(c, EVENT_TOPIC_DELETED, topic_id(t), topic_name(t), records);
        event_store(records, &e);
        const char *why = undo_obstacle(undo_facts_of(c->image, t));
        why = why ? why : store_details(c, &e, t, &bytes, records);
        if (why) {
            record_list_cut(records, before);
            topic_undo_rule_out(records, &e, why);
        }
    }
}

static struct refusal report(struct controller *c, const struct kp_report_history_request *in,
                             struct record_list *records)
{
    struct event e;
    struct keeper keeper;
    if (in->details_count != 1 || !slice_equal(in->details->key, KEPT_WORTH_KEY))
        return controller__refuse(c, KE_INVALID_REQUEST, "The report is not known.");
    if (event_find(c->image, in->id, &e) && uuid_equal(e.topic_id, in->topic_id) &&
        keeper_find(c->image, e.id, in->broker_id, &keeper))
        kept_worth_store(records, e.id, in->broker_id, kept_worth_parse(in->details->value));
    return NO_REFUSAL;
}

// ---- the undo ---------------------------------------------------------------------------------------------
static struct slice describe(struct controller *c, const struct event *e)
{
    return topic_undo_describe(c, e, arena_printf(c->arena, "%.*s was deleted", SLICE_ARG(e->subject)));
}

static void add_idle_groups(struct controller *c, log_offset id, struct hmap *seen, struct undo *undo)
{
    const struct image_topic *shards = image_topic_named(c->image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    struct positions list = {.arena = c->arena};
    for (partition_id i = 0; shards && i < topic_partition_count(shards); i++)
        positions_read(&list, c->image, id, i);
    for (int32_t i = 0; i < list.count && undo->idle_groups_count < IDLE_GROUPS_MAX; i++) {
        struct slice group = list.items[i].group;
        if (!controller__seen(seen, group) &&
            (!c->caller || authorize_quiet(c->caller, ACL_DESCRIBE, ACL_GROUP, group)))
            undo->idle_groups[undo->idle_groups_count++] = arena_dup_slice(c->arena, group);
    }
}

// Whether another topic has had the name since. A consumer knows a topic by its name, so it would go on at
// its offset in that one, and commit it. No coordinator can tell that from an offset in the topic that is
// back.
static bool find_namesakes(struct controller *c, const struct event *e, struct undo *undo)
{
    int32_t count = 0;
    const struct event *events = events_about(c->image, undo->name, c->arena, &count);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    undo->idle_groups = arena_alloc(c->arena, IDLE_GROUPS_MAX * sizeof *undo->idle_groups);
    undo->advice = SLICE_LIT("stop its consumers first, or choose another name with --as. Another topic had "
                             "this name meanwhile, and they would go on at their offsets in that one");
    bool found = topic_undo_replaces(c, e, undo);
    for (const struct event *other = events; other < events + count; other++) {
        if (other->type != EVENT_TOPIC_DELETED || other->id <= e->id)
            continue;
        found = true;
        add_idle_groups(c, other->id, &seen, undo);
    }
    if (found)
        add_idle_groups(c, e->id, &seen, undo);
    hmap_fini(&seen);
    return found;
}

static struct slice tell_outcome(struct controller *c, const struct event *e, const struct kept_topic *topic,
                                 struct undo *undo)
{
    const char *missing = topic_undo_missing(c, e);
    struct strbuf text = {0};
    strbuf_printf(
        &text, "Topic %.*s has the records, configs and groups' positions that %.*s had at its deletion%s%s.",
        SLICE_ARG(undo->name), SLICE_ARG(e->subject), missing ? ", but " : "", missing ? missing : "");
    if (positions_are_lost(c->image, e->id))
        strbuf_add_str(&text, " The positions of some groups were not kept.");
    strbuf_add_str(&text, topic_undo_lost_share_groups(c, e));
    if (topic_undo_replaces(c, e, undo))
        strbuf_add_str(&text, " It replaces an empty topic.");
    strbuf_add_str(&text, topic_undo_lost_readers(c, e, undo->name));
    strbuf_add_str(&text, topic_undo_drained_broker(c, topic));
    if (find_namesakes(c, e, undo))
        strbuf_add_str(&text, " Another topic had this name meanwhile, so a consumer that has been running "
                              "since then can skip records.");
    if (slice_equal(undo->name, e->subject))
        strbuf_add_str(&text, " It has a new id, so a mirror of it stops until its copy is deleted, and the "
                              "next backup copies it in full.");
    struct slice outcome = arena_dup_slice(c->arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return outcome;
}

static struct refusal undo(struct controller *c, const struct event *e, struct undo *undo,
                           struct record_list *records)
{
    int32_t count = 0;
    const struct image_config_entry *details = event_details(c->image, e->id, &count);
    struct image_config_entry *configs = arena_alloc(c->arena, ((size_t)count + 1) * sizeof *configs);
    struct slice epoch = event_detail(c->image, e->id, DELETED_EPOCH_KEY);
    struct kept_topic topic = {.name = e->subject,
                               .epoch = (leader_epoch)private_state_take_number(&epoch),
                               .configs = configs,
                               .needs_holders = true};
    for (int32_t i = 0; i < count; i++) {
        configs[topic.configs_count] = details[i];
        topic.configs_count +=
            private_state_take_prefix(&configs[topic.configs_count].key, SLICE_LIT(DELETED_CONFIG_PREFIX));
    }
    topic.partitions = kept_partitions_read(c->image, e->id, c->arena, &topic.partitions_count);
    struct refusal no = topic_undo_begin(c, e, &topic, undo, records);
    if (no.code == KE_NONE)
        undo->outcome = tell_outcome(c, e, &topic, undo);
    return no;
}

static void go_on(struct controller *c, const struct event *e, struct record_list *records)
{
    if (positions_are_restored(c->image, e) && topic_undo_is_through(c, e))
        topic_undo_end(c, e, records);
}

const struct event_kind topic_deleted_kind = {
    .describe = describe, .report = report, .undo = undo, .go_on = go_on};
