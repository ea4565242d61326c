// SPDX-License-Identifier: Apache-2.0
// The operator who trims a topic or lowers its retention by mistake and undoes that, and
// removed-records-come-back.
//
// It writes to a topic of its own. After each undo it reads the new topic, which must have every acknowledged
// record of the event's ranges at its offset, and no record outside them. An undo may name a partition's
// records as missing only under an excuse.
#include <stdio.h>
#include <stdlib.h>
#include "core/base/bytes.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/controller/loss/losses.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "storage/layout.h"
#include "tests/sim/check/check.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/load_priv.h"
#include "tests/sim/load/undo_user.h"

#define CHECKER "removed-records-come-back"
#define PARTITIONS 2
#define OFFSETS_MAX 2400 // of a partition
#define RECORDS 3        // of a batch
#define VALUE_BYTES 120
#define ANSWER_MS 3000
#define RETRY_MS 5000      // of a creation or deletion
#define UNRECORDED_MS 1000 // an event that comes so long after its trim was not awaited by the leader
#define EVENTS_MAX 32      // that have not ended

struct written_partition {
    uint64_t values[OFFSETS_MAX]; // how the acknowledged records begin; 0: not known
    log_offset end, trimmed;
    uint32_t gone_ms[OFFSETS_MAX]; // the last look before a log start passed the offset
    log_offset gone;               // the highest log start so far
    uint64_t lowered_ms;           // the last look at which a lowered retention kept what it removed
    int64_t last_loss;
    log_offset
        reused_below; // a loss has given such offsets to other records, and a rebuilt log may have either
    struct removed_ranges owed; // by the new topic
    log_offset checked;         // the new topic was read up to here
};

struct followed_partition {
    struct removed_ranges ranges;
    uint32_t witnesses;     // in sync whenever those grew, and unharmed since; bits by id
    uint32_t offerers;      // have offered all of those for an undo, so a power cut harms them no more
    enum excuse excuse;     // whatever the witnesses
    uint64_t unrecorded_ms; // when a trim of the latest range went ahead without its event; 0: none did
};

struct followed_event {
    log_offset id; // 0: this place is free
    uint64_t began_ms;
    log_offset grown_at; // metadata offset
    uint64_t grown_ms;
    struct followed_partition partitions[PARTITIONS];
};

struct trim_user {
    struct client *client;
    struct sim *sim;
    size_t seen;            // committed batches that were looked at
    struct uuid topic_id;   // zero: there is none
    struct uuid checked_id; // of the new topic that is being read; zero none
    struct uuid lossy_id; // of the last new topic that had a loss, which may be accepted before its undo ends
    uint64_t looked_ms;
    struct {
        uint64_t life, down_ms; // at the last look; the last look that found it down or started anew
    } nodes[PLAN_NODES_MAX];
    bool is_synced;         // each write of the topic so far
    bool has_lost_an_event; // before its undo
    bool has_new_topic;
    struct followed_event followed[EVENTS_MAX];
    log_offset event;  // the next whose undo has not ended; -1 none
    bool is_undoing;   // that one
    uint64_t next_ms;  // of the next mistake or undo
    uint64_t admin_ms; // of the next creation or deletion
    struct written_partition partitions[PARTITIONS];

    bool asking;
    struct uuid asked_id;
    uint64_t asked_ms;
    int32_t partition;
    uint64_t values[RECORDS];
};

// 0 if none is listed.
static int64_t last_loss(const struct image *image, struct uuid topic, partition_id index,
                         struct arena *arena)
{
    int32_t count = 0;
    int64_t last = 0;
    const struct record_loss *losses = losses_list(image, arena, &count);
    for (int32_t i = 0; i < count; i++)
        if (uuid_equal(losses[i].topic_id, topic) && losses[i].partition == index && losses[i].id > last)
            last = losses[i].id;
    return last;
}

static uint32_t unchanged_in_sync(const struct image *before, const struct image *image, struct uuid topic,
                                  partition_id index)
{
    const struct image_partition *was = image_partition(before, topic, index);
    const struct image_partition *p = image_partition(image, topic, index);
    uint32_t ids = 0;
    for (int32_t i = 0; was && p && i < p->isr_count; i++) {
        broker_id id = partition_isr(p)[i];
        const struct image_broker *former = image_broker(before, id), *b = image_broker(image, id);
        if (former && image_broker_active(b) && former->epoch == b->epoch)
            ids |= 1U << id;
    }
    return ids;
}

static struct followed_event *followed(struct trim_user *u, log_offset id)
{
    struct followed_event *vacant = NULL;
    for (struct followed_event *f = u->followed; f < u->followed + EVENTS_MAX; f++) {
        if (f->id == id)
            return f;
        vacant = f->id == 0 ? f : vacant;
    }
    MUST(vacant != NULL);
    *vacant = (struct followed_event){.id = id, .began_ms = client_now_ms(u->client)};
    for (int i = 0; i < PARTITIONS; i++)
        vacant->partitions[i].witnesses = UINT32_MAX;
    return vacant;
}

// A broker that has not heard of the latest range is out of sync with the metadata.
static uint32_t unharmed(const struct trim_user *u, const struct followed_event *f, uint32_t offerers)
{
    uint32_t ids = 0;
    uint64_t since_ms = client_now_ms(u->client) - f->grown_ms;
    for (unsigned i = 0; i < sim_cluster_count(u->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(u->sim->cluster, i);
        const struct image *image = n->running ? sim_node_image(n) : NULL;
        bool is_behind = since_ms > REMOVED_GRACE_MS && image && image_offset(image) < f->grown_at;
        bool has_synced = u->is_synced || (offerers & 1U << n->id);
        if (n->harmed_until_ms < f->began_ms && (has_synced || n->unpowered_until_ms < f->began_ms) &&
            !sim_undo_lacks_room(n) && !is_behind)
            ids |= 1U << n->id;
    }
    return ids;
}

static uint32_t offerers_of(const struct image *image, log_offset event, partition_id index,
                            const struct removed_ranges *ranges)
{
    log_offset attempt = removal_last_attempt(image, event);
    struct rebuilt_offer best;
    if (!rebuilt_offer_find(image, event, index, attempt, &best) || !rebuilt_offer_is_whole(&best, ranges))
        return 0;
    struct arena arena;
    arena_init(&arena);
    struct broker_list holders = rebuilt_offer_holders(image, event, index, attempt, &arena);
    uint32_t ids = 0;
    for (int32_t i = 0; i < holders.count; i++)
        ids |= 1U << holders.ids[i];
    arena_fini(&arena);
    return ids;
}

static enum excuse excuse_of(const struct followed_partition *p)
{
    if (p->ranges.count == 0)
        return EXCUSE_NONE;
    return p->excuse == EXCUSE_NONE && p->witnesses == 0 ? EXCUSE_KEPT_COPIES_LOST : p->excuse;
}

static void follow_partition(struct trim_user *u, struct followed_event *f, partition_id i,
                             const struct image *before, const struct image *image)
{
    struct followed_partition *p = &f->partitions[i];
    struct removed_ranges ranges = removal_of_partition(image, f->id, i).ranges;
    uint64_t now = client_now_ms(u->client);
    bool has_grown = removed_ranges_end(&ranges) > removed_ranges_end(&p->ranges);
    log_offset first = removed_ranges_next(&ranges, removed_ranges_end(&p->ranges));
    uint64_t gone_ms = first < OFFSETS_MAX ? u->partitions[i].gone_ms[first] : 0;
    if (has_grown) {
        f->grown_at = image_offset(image);
        f->grown_ms = now;
    }
    bool is_trim = removal_of_partition(image, f->id, i).trims > 0;
    if (!is_trim && removed_ranges_are_open(&ranges))
        u->partitions[i].lowered_ms = now;
    // The range of a lowered retention also takes what trims have removed while it waited for the controller.
    bool was_trimmed = is_trim || first < u->partitions[i].trimmed;
    if (was_trimmed && gone_ms != 0 && now - gone_ms > REMOVED_GRACE_MS)
        p->excuse = EXCUSE_LATE_EVENT;
    else if (is_trim && gone_ms != 0 && u->partitions[i].lowered_ms >= gone_ms)
        p->excuse = EXCUSE_TWO_ENTRIES;
    if (has_grown && was_trimmed && gone_ms != 0 && now - gone_ms > UNRECORDED_MS)
        p->unrecorded_ms = gone_ms;
    if (has_grown || removed_ranges_are_open(&p->ranges))
        p->witnesses &= unchanged_in_sync(before, image, u->topic_id, i);
    p->offerers = (has_grown ? 0 : p->offerers) | offerers_of(image, f->id, i, &ranges);
    p->witnesses &= unharmed(u, f, p->offerers);
    p->ranges = ranges;
}

// The topic is far too small and too young for anything to expire, unless a lowered retention has stayed.
static void judge(struct trim_user *u, struct followed_event *f, const struct image *image,
                  const struct event *e)
{
    struct slice why = event_detail(image, e->id, KEPT_GONE_KEY);
    bool is_decided = e->state >= EVENT_UNDONE || !uuid_is_zero(event_new_topic(image, e->id));
    enum excuse any = EXCUSE_NONE;
    if (!slice_is_null(event_detail(image, e->id, SLICE_LIT(REMOVAL_EXPIRED))) &&
        !(u->has_lost_an_event && sim_excused(u->sim, EXCUSE_ENTRY_ENDS_EARLY)))
        sim_fail(u->sim, CHECKER, "records of event %lld have expired", (long long)e->id);
    for (partition_id i = 0; is_decided && i < PARTITIONS; i++) {
        const struct followed_partition *p = &f->partitions[i];
        struct rebuilt_offer offer = {0};
        (void)rebuilt_offer_find(image, e->id, i, removal_last_attempt(image, e->id), &offer);
        any = any != EXCUSE_NONE ? any : excuse_of(p);
        if (p->ranges.count > 0 && !rebuilt_offer_is_whole(&offer, &p->ranges) &&
            !sim_excused(u->sim, excuse_of(p)))
            sim_fail(u->sim, CHECKER,
                     "partition %d has the unharmed replicas %#x, but event %lld says: " SLICE_FMT, i,
                     p->witnesses, (long long)e->id, SLICE_ARG(why));
    }
    if (e->state < EVENT_UNDONE)
        return;
    if (!uuid_is_zero(u->lossy_id) && uuid_equal(u->lossy_id, event_new_topic(image, e->id)))
        any = EXCUSE_UNDO_MEETS_LOSS;
    if (e->state == EVENT_GONE && any == EXCUSE_NONE)
        sim_fail(u->sim, CHECKER, "event %lld has not ended as undone", (long long)e->id);
    sim_count(u->sim, SUBJECT_UNDOS, any, 1);
    f->id = 0;
}

// After a loss, offsets may be given out twice.
static void see_losses(struct trim_user *u, const struct image *image, struct arena *arena)
{
    const struct image_topic *fresh = image_topic_named(image, SLICE_LIT(PLAN_UNTRIMMED_TOPIC_NAME));
    u->has_new_topic = fresh != NULL;
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct written_partition *p = &u->partitions[i];
        int64_t loss = last_loss(image, u->topic_id, i, arena);
        if (fresh && last_loss(image, topic_id(fresh), i, arena) > 0)
            u->lossy_id = topic_id(fresh);
        if (loss <= p->last_loss)
            continue;
        p->last_loss = loss;
        p->reused_below = p->end + RECORDS > p->reused_below ? p->end + RECORDS : p->reused_below;
        memset(p->values, 0, sizeof p->values);
        for (struct followed_event *f = u->followed; f < u->followed + EVENTS_MAX; f++)
            if (uuid_is_zero(event_new_topic(image, f->id)))
                f->partitions[i].excuse = EXCUSE_UNDO_MEETS_LOSS;
    }
}

static void follow_events(struct trim_user *u, const struct image *before, const struct image *image)
{
    for (struct followed_event *f = u->followed; f < u->followed + EVENTS_MAX; f++) {
        struct event e;
        if (f->id == 0)
            continue;
        if (!event_find(image, f->id, &e)) {
            sim_undo_ended_early(u->sim, CHECKER, f->id);
            u->has_lost_an_event = true;
            f->id = 0;
            continue;
        }
        // Once the logs are rebuilt, a later fault excuses nothing.
        bool has_rebuilt_logs = !uuid_is_zero(event_new_topic(before, f->id));
        for (partition_id i = 0; i < PARTITIONS && !has_rebuilt_logs; i++)
            follow_partition(u, f, i, before, image);
        judge(u, f, image, &e);
    }
}

static void see_end(struct trim_user *u, const struct image *image, const struct event *e)
{
    struct slice undo = event_detail(image, e->id, SLICE_LIT("undo"));
    log_offset attempt = private_state_take_number(&undo);
    int64_t offsets = 0;
    u->checked_id = event_new_topic(image, e->id);
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct written_partition *p = &u->partitions[i];
        struct rebuilt_offer offer = {0};
        p->owed = removal_of_partition(image, e->id, i).ranges;
        (void)rebuilt_offer_find(image, e->id, i, attempt, &offer);
        if (e->state == EVENT_GONE)
            p->owed = offer.runs;
        p->checked = removed_ranges_next(&p->owed, 0);
        offsets += removed_ranges_size(&p->owed);
    }
    if (offsets > 0 && uuid_is_zero(u->checked_id))
        sim_fail(u->sim, CHECKER, "event %lld has ended without a topic", (long long)e->id);
    sim_trace(u->sim, "undo", "removal %lld of a %s is %s with %lld offsets", (long long)e->id,
              removal_is_trim(image, e) ? "trim" : "retention", event_state_name(e->state),
              (long long)offsets);
}

static void see_events(struct trim_user *u, const struct image *image, struct arena *arena)
{
    struct event e;
    if (u->event >= 0 && event_find(image, u->event, &e) && e.state >= EVENT_UNDONE)
        see_end(u, image, &e);
    int32_t count = 0;
    const struct event *events = events_list(image, arena, &count);
    log_offset former = u->event;
    bool has_newer_retention = false;
    u->event = -1;
    for (int32_t i = count - 1; i >= 0; i--) {
        if (events[i].type != EVENT_RECORDS_REMOVED || events[i].state >= EVENT_UNDONE ||
            !slice_equal_str(events[i].subject, PLAN_TRIM_TOPIC_NAME) ||
            !uuid_equal(events[i].topic_id, u->topic_id))
            continue;
        (void)followed(u, events[i].id);
        bool is_retention = !removal_is_trim(image, &events[i]);
        if (is_retention && has_newer_retention && events[i].state == EVENT_KEPT)
            continue; // the controller undoes those newest first
        has_newer_retention |= is_retention;
        u->event = events[i].id;
        u->is_undoing = events[i].state == EVENT_UNDOING;
    }
    if (u->event != former)
        u->next_ms =
            client_now_ms(u->client) + client_between(u->client, 0, 1U << client_between(u->client, 8, 13));
}

static void see_log_starts(struct trim_user *u)
{
    for (unsigned n = 0; n < sim_cluster_count(u->sim->cluster); n++) {
        for (partition_id i = 0; i < PARTITIONS; i++) {
            const struct partition *replica =
                sim_node_replica(sim_cluster_node(u->sim->cluster, n), u->topic_id, i);
            struct written_partition *p = &u->partitions[i];
            while (replica && p->gone < replica->state.log_start && p->gone < OFFSETS_MAX)
                p->gone_ms[p->gone++] = (uint32_t)u->looked_ms;
        }
    }
    u->looked_ms = client_now_ms(u->client);
}

static void note_unkept_segment(void *lowest_base, const char *name)
{
    struct layout_name what = layout_parse(name);
    log_offset *lowest = lowest_base;
    if (what.kind == LAYOUT_LOG && what.state == LAYOUT_DELETE && what.offset < *lowest)
        *lowest = what.offset;
}

// Whether the node has died after a segment of these ranges had left the log, and before it was kept.
static bool has_died_before_keeping(const struct sim_node *n, partition_id index,
                                    const struct removed_ranges *ranges)
{
    log_offset lowest = INT64_MAX;
    for (unsigned i = 0; !n->booted && ranges->count > 0 && i < n->dirs_count; i++) {
        char dir[64];
        (void)snprintf(dir, sizeof dir, "%s/%s-%d", format_dir_path(i), PLAN_TRIM_TOPIC_NAME, index);
        vfs_faulty_peek_names(world_host_disk(n->host), dir, false, note_unkept_segment, &lowest);
    }
    return lowest < removed_ranges_end(ranges);
}

// Segments that left a log before their event are kept only once the broker has heard of it, and a start
// removes them.
static void see_restarts(struct trim_user *u)
{
    uint64_t now = client_now_ms(u->client);
    for (unsigned i = 0; i < sim_cluster_count(u->sim->cluster); i++) {
        const struct sim_node *n = sim_cluster_node(u->sim->cluster, i);
        if (!n->running || n->life != u->nodes[i].life)
            u->nodes[i].down_ms = now;
        u->nodes[i].life = n->life;
        for (struct followed_event *f = u->followed; f < u->followed + EVENTS_MAX; f++) {
            for (struct followed_partition *p = f->partitions; p < f->partitions + PARTITIONS; p++) {
                if (f->id != 0 && has_died_before_keeping(n, (partition_id)(p - f->partitions), &p->ranges))
                    p->witnesses &= ~(1U << n->id);
                if (f->id == 0 || p->unrecorded_ms == 0 || u->nodes[i].down_ms < p->unrecorded_ms ||
                    now > f->grown_ms + REMOVED_GRACE_MS || !(p->witnesses & 1U << n->id))
                    continue;
                p->witnesses &= ~(1U << n->id);
                p->excuse = p->witnesses == 0 ? EXCUSE_LATE_EVENT : p->excuse;
            }
        }
    }
}

static void look(struct trim_user *u)
{
    struct sim_reference *r = sim_checks_reference(u->sim->checks);
    see_log_starts(u);
    for (; u->seen < sim_reference_count(r); u->seen++) {
        const struct image *image = sim_reference_batch(r, u->seen)->after;
        const struct image *before = u->seen > 0 ? sim_reference_batch(r, u->seen - 1)->after : image;
        const struct image_topic *t = image_topic_named(image, SLICE_LIT(PLAN_TRIM_TOPIC_NAME));
        struct uuid id = t ? topic_id(t) : UUID_ZERO;
        if (!uuid_equal(id, u->topic_id)) {
            memset(u->partitions, 0, sizeof u->partitions);
            u->topic_id = id;
            u->is_synced = true;
            u->checked_id = UUID_ZERO;
            memset(u->followed, 0, sizeof u->followed);
            u->event = -1;
        }
        struct arena arena;
        arena_init(&arena);
        u->is_synced &= sim_undo_is_synced(u->sim, image, PLAN_TRIM_TOPIC_NAME);
        see_losses(u, image, &arena);
        see_events(u, image, &arena);
        follow_events(u, before, image);
        if (!image_topic(image, u->checked_id) || uuid_equal(u->checked_id, u->lossy_id))
            u->checked_id = UUID_ZERO;
        arena_fini(&arena);
    }
    see_restarts(u);
}

// ---- requests ---------------------------------------------------------------------------------------------
static void ask(struct trim_user *u, unsigned node, int16_t api, int16_t version, const void *body,
                void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    u->asking = true;
    u->asked_ms = client_now_ms(u->client);
    u->asked_id = api == KP_API_FETCH ? u->checked_id : u->topic_id;
    wire_send(&u->client->wire, &(struct wire_request){.node = node,
                                                       .api = api,
                                                       .version = version,
                                                       .body = body,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = done,
                                                       .data = u});
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct trim_user *u = data;
    u->asking = false;
    look(u);
}

static void on_produced(void *data, enum wire_outcome outcome, const void *answer)
{
    struct trim_user *u = data;
    const struct kp_produce_response *a = answer;
    const struct kp_produce_response_partition_produce_response *r =
        outcome == WIRE_ANSWERED ? a->responses[0].partition_responses : NULL;
    struct written_partition *p = &u->partitions[u->partition];
    on_answer(u, outcome, answer);
    if (!r || r->error_code != KE_NONE) {
        topics_refresh_soon(&u->client->topics);
    } else if (uuid_equal(u->asked_id, u->topic_id)) {
        p->end = r->base_offset + RECORDS;
        if (p->end <= OFFSETS_MAX)
            memcpy(p->values + r->base_offset, u->values, sizeof u->values);
    }
}

static void produce(struct trim_user *u, unsigned leader)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder b;
    builder_init(&b, &options);
    for (int i = 0; i < RECORDS; i++) {
        uint8_t value[VALUE_BYTES] = {0};
        u->values[i] = client_random(u->client) | 1;
        bytes_store_be64(value, u->values[i]);
        builder_append(&b, world_host_wall(u->client->host), SLICE_NULL, slice_of(value, sizeof value), NULL,
                       0);
    }
    struct kp_produce_request_partition_produce_data part = {.index = u->partition};
    int err = builder_finish(&b, &part.records.bytes, NULL);
    MUST(err == 0);
    struct kp_produce_request_topic_produce_data t = {
        .topic_id = u->topic_id, .partition_data = &part, .partition_data_count = 1};
    ask(u, leader, KP_API_PRODUCE, 13,
        &(struct kp_produce_request){
            .acks = -1, .timeout_ms = ANSWER_MS / 2, .topic_data = &t, .topic_data_count = 1},
        on_produced);
    builder_fini(&b);
}

// Tells the other checkers that the records below `offset` may go. A request names the topic, not its id.
static void allow_removal(struct trim_user *u, partition_id index, log_offset offset)
{
    struct sim_ledger *l = sim_checks_ledger(u->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        if (p->partition == index && strcmp(p->topic, PLAN_TRIM_TOPIC_NAME) == 0 && offset > p->deleted_to)
            p->deleted_to = offset;
    }
}

static void trim(struct trim_user *u, unsigned leader)
{
    struct written_partition *p = &u->partitions[u->partition];
    if (p->end > p->trimmed)
        p->trimmed += (log_offset)client_between(u->client, 1, (uint64_t)(p->end - p->trimmed));
    struct kp_delete_records_request_delete_records_partition part = {
        .partition_index = u->partition, .offset = client_chance(u->client, 20) ? -1 : p->trimmed};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT(PLAN_TRIM_TOPIC_NAME), .partitions = &part, .partitions_count = 1};
    allow_removal(u, u->partition, part.offset < 0 ? LEDGER_OFFSETS_MAX : part.offset);
    ask(u, leader, KP_API_DELETE_RECORDS, 2,
        &(struct kp_delete_records_request){.topics = &t, .topics_count = 1, .timeout_ms = ANSWER_MS * 2 / 3},
        on_answer);
}

// Tells the checkers of a change that a request asks for.
static void note_wish(struct trim_user *u, struct sim_admin wish)
{
    wish.number = ++u->client->load->operations;
    wish.broker = -1;
    client_note(u->client, &(struct sim_note){.kind = NOTE_ADMIN_SENT, .producer_id = -1, .admin = &wish});
}

static void lower_retention(struct trim_user *u)
{
    struct sim_admin wish = {.kind = ADMIN_CONFIG, .topic = PLAN_TRIM_TOPIC_NAME, .value = "300"};
    (void)snprintf(wish.key, sizeof wish.key, "%s", retention_keys[client_between(u->client, 0, 1)]);
    note_wish(u, wish);
    for (partition_id i = 0; i < PARTITIONS; i++)
        allow_removal(u, i, LEDGER_OFFSETS_MAX);
    struct kp_incremental_alter_configs_request_alterable_config config = {.name = slice_str(wish.key),
                                                                           .value = slice_str(wish.value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource topic = {
        .resource_type = CONFIG_RESOURCE_TOPIC,
        .resource_name = SLICE_LIT(PLAN_TRIM_TOPIC_NAME),
        .configs = &config,
        .configs_count = 1};
    ask(u, topics_any_broker(&u->client->topics), KP_API_INCREMENTAL_ALTER_CONFIGS, 1,
        &(struct kp_incremental_alter_configs_request){.resources = &topic, .resources_count = 1}, on_answer);
}

static void undo(struct trim_user *u)
{
    const struct image *image = sim_reference_image(sim_checks_reference(u->sim->checks));
    note_wish(u, (struct sim_admin){
                     .kind = ADMIN_CREATE, .topic = PLAN_UNTRIMMED_TOPIC_NAME, .partitions = PARTITIONS});
    for (int i = 0; i < RETENTION_KEYS; i++) {
        struct sim_admin wish = {.kind = ADMIN_CONFIG, .topic = PLAN_TRIM_TOPIC_NAME, .remove = true};
        (void)snprintf(wish.key, sizeof wish.key, "%s", retention_keys[i]);
        if (!slice_is_null(removal_config(image, &(struct event){.id = u->event}, "after", wish.key)))
            note_wish(u, wish);
    }
    ask(u, topics_any_broker(&u->client->topics), KP_API_ALTER_HISTORY, 0,
        &(struct kp_alter_history_request){
            .id = u->event, .action = HISTORY_UNDO, .name = SLICE_LIT(PLAN_UNTRIMMED_TOPIC_NAME)},
        on_answer);
}

static void check_record(struct trim_user *u, struct written_partition *p, const struct record *r)
{
    log_offset owed = removed_ranges_next(&p->owed, p->checked);
    uint64_t written = r->offset < OFFSETS_MAX ? p->values[r->offset] : 0;
    if (r->offset != owed)
        sim_fail(u->sim, CHECKER, "partition %d has offset %lld where %lld is owed", u->partition,
                 (long long)r->offset, (long long)owed);
    if (written != 0 && (r->value.len != VALUE_BYTES || bytes_load_be64(r->value.data) != written) &&
        !(r->offset < p->reused_below && sim_excused(u->sim, EXCUSE_UNDO_MEETS_LOSS)))
        sim_fail(u->sim, CHECKER, "partition %d lacks the record that was acknowledged at offset %lld",
                 u->partition, (long long)r->offset);
    p->checked = r->offset + 1;
}

static void on_fetched(void *data, enum wire_outcome outcome, const void *answer)
{
    struct trim_user *u = data;
    const struct kp_fetch_response *a = answer;
    const struct kp_fetch_response_partition_data *d =
        outcome == WIRE_ANSWERED && a->responses_count == 1 ? a->responses[0].partitions : NULL;
    struct written_partition *p = &u->partitions[u->partition];
    on_answer(u, outcome, answer);
    if (!d || d->error_code != KE_NONE || !uuid_equal(u->asked_id, u->checked_id)) {
        topics_refresh_soon(&u->client->topics);
        return;
    }
    if (d->high_watermark > removed_ranges_end(&p->owed))
        sim_fail(u->sim, CHECKER, "partition %d goes on behind the removed records", u->partition);
    for (struct batch_iter it = batch_iter_of(d->records.bytes); batch_iter_next(&it);) {
        struct record_iter records;
        struct record r;
        record_iter_init(&records, it.batch, NULL, NULL);
        while (record_iter_next(&records, &r, NULL) == 0)
            check_record(u, p, &r);
        record_iter_fini(&records);
    }
}

static bool is_read(const struct written_partition *p)
{
    return p->checked >= removed_ranges_end(&p->owed);
}

static void fetch(struct trim_user *u, unsigned leader, leader_epoch epoch)
{
    struct kp_fetch_request_fetch_partition part;
    kp_fetch_request_fetch_partition_init(&part);
    part.partition = u->partition;
    part.current_leader_epoch = epoch;
    part.fetch_offset = u->partitions[u->partition].checked;
    part.partition_max_bytes = 1 << 16;
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.topics = &(struct kp_fetch_request_fetch_topic){
        .topic_id = u->checked_id, .partitions = &part, .partitions_count = 1};
    q.topics_count = 1;
    ask(u, leader, KP_API_FETCH, 16, &q, on_fetched);
}

// ---- the client -------------------------------------------------------------------------------------------
static void operate(struct trim_user *u, enum plan_kind kind, int64_t topic)
{
    if (client_now_ms(u->client) < u->admin_ms)
        return;
    u->admin_ms = client_now_ms(u->client) + RETRY_MS;
    operator_event(u->client->load->operator_client,
                   &(struct plan_event){.kind = kind, .a = topic, .b = PARTITIONS});
}

// A deletion could overtake the next undo, but that only ends a check early.
static void keep_topics(struct trim_user *u)
{
    bool is_checking = !uuid_is_zero(u->checked_id);
    if (u->has_new_topic && !is_checking && (u->event >= 0 ? !u->is_undoing : !u->sim->calm))
        operate(u, PLAN_TOPIC_DELETE, PLAN_UNTRIMMED_TOPIC);
    else if (uuid_is_zero(u->topic_id) && !u->sim->calm)
        operate(u, PLAN_TOPIC_CREATE, PLAN_TRIM_TOPIC);
}

static void use_topic(struct trim_user *u)
{
    struct client *c = u->client;
    leader_epoch epoch = -1;
    bool is_checking = !uuid_is_zero(u->checked_id), is_time = client_now_ms(c) >= u->next_ms;
    u->partition = (int32_t)client_between(c, 0, PARTITIONS - 1);
    int leader = topics_leader(&c->topics, is_checking ? u->checked_id : u->topic_id, u->partition, &epoch);
    if (u->event >= 0 && is_time && !u->is_undoing && !u->has_new_topic) {
        u->next_ms = client_now_ms(c) + client_between(c, 100, 1000);
        undo(u);
    } else if (leader < 0) {
        topics_refresh_soon(&c->topics);
    } else if (is_checking) {
        if (!is_read(&u->partitions[u->partition]))
            fetch(u, (unsigned)leader, epoch);
    } else if (!u->sim->calm && u->event < 0 && is_time && client_chance(c, 2)) {
        lower_retention(u);
    } else if (!u->sim->calm && (u->event >= 0 ? !u->is_undoing : is_time) && client_chance(c, 5)) {
        trim(u, (unsigned)leader);
    } else if (!c->stopped && u->partitions[u->partition].end < OFFSETS_MAX) {
        produce(u, (unsigned)leader);
    }
}

static uint64_t tick(struct client *c)
{
    struct trim_user *u = c->state;
    look(u);
    bool has_read = true;
    for (int i = 0; i < PARTITIONS; i++)
        has_read &= is_read(&u->partitions[i]);
    if (has_read)
        u->checked_id = UUID_ZERO;
    keep_topics(u);
    if (!u->asking && !uuid_is_zero(u->topic_id))
        use_topic(u);
    return client_pause(c);
}

static bool idle(const struct client *c)
{
    const struct trim_user *u = c->state;
    return !u->asking && u->event < 0 && uuid_is_zero(u->checked_id);
}

bool sim_load_awaits_removed(const struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->clients[i]->type == &trim_user_type)
            return ((const struct trim_user *)l->clients[i]->state)->event >= 0;
    return false;
}

static void *make(struct client *c)
{
    struct trim_user *u = calloc(1, sizeof *u);
    MUST(u != NULL);
    u->client = c;
    u->sim = c->load->sim;
    u->event = -1;
    return u;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type trim_user_type = {
    .name = "user of a trimmed topic", .make = make, .tick = tick, .idle = idle, .drop = drop};
