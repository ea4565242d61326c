// SPDX-License-Identifier: Apache-2.0
// Undoes a removal (removal.h): a new topic gets the removed records.
//
// 1. The first batch puts a lowered retention back and names an attempt. The leaders close the open ranges.
// 2. Each broker builds a log from what it has of a partition, and offers it. The best offer is the
//    partition's rebuilt log.
// 3. Once every rebuilt log is whole and all have answered, the topic is created on the brokers that have it
//    (topic_undo.h). Only a replica without that log copies.
//
// If the broker of a rebuilt log leaves, a new attempt begins. If all running brokers have answered and
// records are missing, the topic is created without them only if nobody can ever offer them. The event then
// names them, and ends as EVENT_GONE. Otherwise it is EVENT_KEPT again, and says what stands in the way. So
// it is, with the rest of its ranges, after the topic has got only one of several brokers' parts.
#include "core/controller/undo/records_removed.h"

#include "core/base/strbuf.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/topic_undo.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/security/authorize.h"

#define UNDO_KEY SLICE_LIT("undo")
#define FAILED_KEY SLICE_LIT("failed")
#define CLOCK_KEY SLICE_LIT("clock")
#define NO_ROOM "has no room to copy the segments at the edges, so free space on it and try again"
#define TWINS_WAIT_MS 15000     // plus as long as the first rebuilt logs took
#define MISSING_BYTES_MAX 16000 // of the text; it counts the partitions beyond that
#define OPERATION_DELETE 1      // of IncrementalAlterConfigs

// Nothing of what has come back expires or is compacted.
static const char *const new_configs[RETENTION_KEYS] = {"-1", "-1", "delete"};

static void begin_attempt(struct controller *c, const struct event *e, struct slice name,
                          struct record_list *records)
{
    log_offset attempt = c->next_offset + records->count;
    event_set_detail(records, e->id, UNDO_KEY,
                     slice_str(arena_printf(c->arena, "%lld %.*s", (long long)attempt, SLICE_ARG(name))));
    event_set_detail(records, e->id, CLOCK_KEY,
                     slice_str(arena_printf(c->arena, "%lld", (long long)c->wall)));
}

void records_undo_begin_anew(struct controller *c, const struct event *e, struct record_list *records)
{
    struct slice name = event_detail(c->image, e->id, UNDO_KEY);
    (void)private_state_take_word(&name);
    begin_attempt(c, e, name, records);
}

// Whether the event's topic exists, also if it was deleted and has come back under its name.
static bool has_topic(const struct image *image, const struct event *e)
{
    const struct image_topic *t = image_topic_named(image, e->subject);
    struct topic_origin origin;
    struct event deletion;
    return t &&
           (uuid_equal(topic_id(t), e->topic_id) ||
            (topic_origin_find(image, topic_id(t), &origin) && event_find(image, origin.event, &deletion) &&
             deletion.type == EVENT_TOPIC_DELETED && uuid_equal(deletion.topic_id, e->topic_id)));
}

// ---- the beginning ----------------------------------------------------------------------------------------
// Whether the event has changed this key of its topic, and nobody since.
static bool has_set(const struct image *image, const struct event *e, const char *key)
{
    struct slice after = removal_config(image, e, "after", key);
    return has_topic(image, e) && !slice_equal(removal_config(image, e, "before", key), after) &&
           slice_equal(after, image_config_value(image, CONFIG_RESOURCE_TOPIC, e->subject, slice_str(key)));
}

static bool is_kept_retention(const struct image *image, const struct event *e, struct uuid topic)
{
    return e->type == EVENT_RECORDS_REMOVED && e->state == EVENT_KEPT && uuid_equal(e->topic_id, topic) &&
           !removal_is_trim(image, e);
}

// Lowered retentions are undone newest first. In another order, a mistaken value would stay or come back
// with no event that keeps what it removes. *older becomes the event that is next after this one; -1 none.
static struct refusal check_order(struct controller *c, const struct event *e, log_offset *older)
{
    int32_t count = 0;
    const struct event *events = events_about(c->image, e->subject, c->arena, &count);
    for (int32_t i = count - 1; i >= 0 && *older < 0; i--) {
        const struct event *other = &events[i];
        if (!is_kept_retention(c->image, other, e->topic_id))
            continue;
        for (const char *const *key = retention_keys; key < retention_keys + RETENTION_KEYS; key++) {
            if (other->id > e->id && has_set(c->image, other, *key))
                return controller__refuse(c, KE_INVALID_REQUEST,
                                          "Entry %lld has lowered the retention of %.*s again. Undo that "
                                          "first, or accept it if it was meant.",
                                          (long long)other->id, SLICE_ARG(e->subject));
            bool comes_back = has_set(c->image, e, *key) &&
                              slice_equal(removal_config(c->image, e, "before", *key),
                                          removal_config(c->image, other, "after", *key)) &&
                              !slice_equal(removal_config(c->image, other, "before", *key),
                                           removal_config(c->image, other, "after", *key));
            if (other->id < e->id &&
                (comes_back || (has_set(c->image, other, *key) && !has_set(c->image, e, *key))))
                *older = other->id;
        }
    }
    return NO_REFUSAL;
}

// Puts back the keys that the event has changed, and nobody since. *count says how many.
static struct refusal restore_configs(struct controller *c, const struct event *e, int32_t *count,
                                      struct record_list *records)
{
    struct kp_incremental_alter_configs_request_alterable_config configs[RETENTION_KEYS] = {0};
    *count = 0;
    for (int i = 0; i < RETENTION_KEYS; i++) {
        if (!has_set(c->image, e, retention_keys[i]))
            continue;
        struct slice before = removal_config(c->image, e, "before", retention_keys[i]);
        configs[*count].name = slice_str(retention_keys[i]);
        configs[*count].value = before;
        configs[(*count)++].config_operation = slice_is_null(before) ? OPERATION_DELETE : 0;
    }
    if (*count == 0)
        return NO_REFUSAL;
    if (c->caller && !authorize(c->caller, ACL_ALTER_CONFIGS, ACL_TOPIC, e->subject))
        return controller__refuse(c, KE_TOPIC_AUTHORIZATION_FAILED,
                                  "This undo needs ALTER_CONFIGS on topic '%.*s'.", SLICE_ARG(e->subject));
    struct kp_incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = CONFIG_RESOURCE_TOPIC,
        .resource_name = e->subject,
        .configs = configs,
        .configs_count = *count};
    struct kp_incremental_alter_configs_request in = {.resources = &resource, .resources_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(c, &in, &out, records);
    if (out.responses[0].error_code == KE_NONE)
        return NO_REFUSAL;
    return controller__refuse(c, (enum kafka_error)out.responses[0].error_code,
                              "The former retention cannot be put back; set it by hand first. %.*s",
                              SLICE_ARG(out.responses[0].error_message));
}

// A switch can make the event's topic a copy. Its source has then taken over the lowered retention, and this
// cluster cannot change that. The former one would come back only here, where the copy follows the source's
// log start anyway. So the operator must put it back at the source first.
static struct refusal check_copy(struct controller *c, const struct event *e)
{
    for (const char *const *key = retention_keys; key < retention_keys + RETENTION_KEYS; key++) {
        if (!has_set(c->image, e, *key))
            continue;
        struct slice before = removal_config(c->image, e, "before", *key);
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "Topic %.*s is a mirror's copy now, so its source would go on deleting. Set %s back to %.*s at "
            "the source first. Once this copy has that value too, undo this entry for the removed records.",
            SLICE_ARG(e->subject), *key,
            SLICE_ARG(slice_is_null(before) ? SLICE_LIT("the default") : before));
    }
    return NO_REFUSAL;
}

static bool is_of_copy(const struct image *image, const struct event *e)
{
    return has_topic(image, e) && undo_facts_of(image, image_topic_named(image, e->subject)).copy;
}

// The event that has this retention up to a failback, if it can still be undone; -1 none.
static log_offset find_continued(struct controller *c, const struct event *e)
{
    int32_t count = 0;
    const struct event *events = events_about(c->image, e->subject, c->arena, &count);
    for (const struct event *other = events; other < events + count; other++) {
        struct slice in = event_detail(c->image, other->id, REMOVAL_CONTINUED_KEY);
        if (other->state == EVENT_KEPT && in.len > 0 && private_state_take_number(&in) == e->id)
            return other->id;
    }
    return -1;
}

static struct slice default_name(struct controller *c, const struct event *e)
{
    const char *suffix = arena_printf(c->arena, "-undone-%lld", (long long)e->id);
    size_t room = TOPIC_NAME_BYTES_MAX - strlen(suffix);
    struct slice stem = slice_of(e->subject.data, e->subject.len < room ? e->subject.len : room);
    return slice_str(arena_printf(c->arena, "%.*s%s", SLICE_ARG(stem), suffix));
}

struct refusal records_undo_begin(struct controller *c, const struct event *e, struct undo *undo,
                                  struct record_list *records)
{
    int32_t restored = 0;
    undo->name = slice_is_null(undo->name) ? default_name(c, e) : undo->name;
    struct refusal no = topic_undo_check(c, e, undo->name);
    if (no.code != KE_NONE && !removal_is_trim(c->image, e))
        return controller__refuse(c, no.code, "%.*s The former retention was not put back.",
                                  SLICE_ARG(no.text));
    log_offset older = -1;
    if (no.code == KE_NONE && !removal_is_trim(c->image, e))
        no = check_order(c, e, &older);
    if (no.code == KE_NONE && is_of_copy(c->image, e))
        no = check_copy(c, e);
    if (no.code == KE_NONE)
        no = restore_configs(c, e, &restored, records);
    if (no.code != KE_NONE)
        return no;
    begin_attempt(c, e, undo->name, records);
    event_set_detail(records, e->id, FAILED_KEY, SLICE_NULL);
    event_set_state(records, *e, EVENT_UNDOING);
    const char *retention = "";
    if (!removal_is_trim(c->image, e))
        retention = arena_printf(c->arena,
                                 restored > 0 ? "Topic %.*s has its former retention. "
                                              : "The retention of %.*s has changed since, and stays. ",
                                 SLICE_ARG(e->subject));
    if (*retention && is_of_copy(c->image, e))
        retention = arena_printf(c->arena, "%sIt is a mirror's copy, so check the source's retention too. ",
                                 retention);
    if (older >= 0)
        retention = arena_printf(c->arena, "%sIt still keeps less by entry %lld: undo that next. ", retention,
                                 (long long)older);
    log_offset continued = find_continued(c, e);
    if (continued >= 0)
        retention = arena_printf(
            c->arena, "%sEntry %lld has what was removed before the mirror's switch: undo that too. ",
            retention, (long long)continued);
    undo->outcome = slice_str(arena_printf(
        c->arena,
        "%s" OUTCOME_OF_RECORDS " from %.*s%s are in topic %.*s at their offsets, and stay until you "
        "delete it. A group starts there where it was when the entry began.%s%s%s",
        retention, SLICE_ARG(e->subject), *retention ? ", if any," : "", SLICE_ARG(undo->name),
        removal_has_later_parts(c->image, e) ? " A group that came later starts at the first record." : "",
        topic_undo_lost_share_groups(c, e), topic_undo_lost_readers(c, e, undo->name)));
    return NO_REFUSAL;
}

static int64_t count_lacking(const struct removed_ranges *ranges, const struct rebuilt_offer *s)
{
    struct removed_ranges lacking = removed_ranges_without(ranges, &s->runs);
    return removed_ranges_size(&lacking);
}

static void take_offer(struct controller *c, const struct event *e, struct rebuilt_offer offer,
                       struct slice text, struct record_list *records)
{
    int64_t index = private_state_take_number(&text), attempt = private_state_take_number(&text);
    rebuilt_offer_parse(text, &offer);
    if (attempt != removal_attempt(c->image, e) || index < 0 || index >= UNDO_PARTITIONS_MAX ||
        offer.first < 0 || offer.end < offer.first)
        return;
    struct removed_ranges ranges = removal_of_partition(c->image, e->id, (partition_id)index).ranges;
    struct rebuilt_offer best = {0};
    (void)rebuilt_offer_find(c->image, e->id, (partition_id)index, attempt, &best);
    bool is_better = count_lacking(&ranges, &offer) < count_lacking(&ranges, &best);
    if (is_better)
        rebuilt_offer_store(records, e->id, (partition_id)index, attempt, &offer);
    else if (offer.digest > 0 && offer.digest == best.digest && offer.first == best.first &&
             offer.end == best.end)
        rebuilt_offer_store_twin(records, c->image, e->id, (partition_id)index, attempt, &offer);
    struct removed_ranges rest = removed_ranges_without(&ranges, is_better ? &offer.runs : &best.runs);
    if (count_lacking(&rest, is_better ? &best : &offer) < removed_ranges_size(&rest))
        event_set_detail(records, e->id, REMOVAL_MORE_KEY,
                         slice_str(arena_printf(c->arena, "%lld", (long long)attempt)));
}

void records_undo_take_report(struct controller *c, const struct event *e,
                              const struct kp_report_history_request *in, struct record_list *records)
{
    struct slice text = in->details[0].value;
    log_offset attempt = removal_attempt(c->image, e);
    if (attempt < 0)
        return;
    if (slice_equal_str(in->details[0].key, REMOVAL_REBUILT)) {
        take_offer(c, e, (struct rebuilt_offer){.broker = in->broker_id, .epoch = in->broker_epoch}, text,
                   records);
    } else if (private_state_take_number(&text) == attempt) {
        int64_t obstacle = private_state_take_number(&text);
        removal_answer_store(records, e->id, in->broker_id, attempt,
                             obstacle >= 0 && obstacle < OBSTACLES ? (enum rebuild_obstacle)obstacle
                                                                   : OBSTACLE_DISK);
    }
}

// What the offers of an attempt amount to.
struct survey {
    struct controller *c;
    const struct event *e;
    log_offset attempt;
    int32_t partitions_count;
    int32_t offers_count;
    leader_epoch last_epoch; // of all rebuilt logs
    bool is_open;            // a leader has yet to close a range
    partition_id unled;      // a partition with an open range and no leader; -1 none
    bool has_stale_offer;    // its broker has left or started anew
    broker_id absent;        // a broker that is down and may have what is missing; LEADER_NONE none
    struct strbuf missing;   // as words
    int32_t unnamed;         // short partitions that found no room there
};

static void name_ranges(struct strbuf *text, struct removed_ranges r, const char **separator)
{
    for (int32_t i = 0; i < r.count; i++, *separator = " and ")
        strbuf_printf(text, "%s%lld to %lld", *separator, (long long)r.items[i].from,
                      (long long)r.items[i].to - 1);
}

static void note_missing(struct survey *s, partition_id index, const struct removed_ranges *ranges,
                         const struct rebuilt_offer *offer)
{
    const struct image *image = s->c->image;
    const struct image_partition *p = image_partition(image, s->e->topic_id, index);
    // Kept segments do not move with a replica, so any broker may have them. A replica is the likeliest.
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));)
        if (!image_broker_active(b) && (s->absent == LEADER_NONE || (p && partition_has_replica(p, b->id))))
            s->absent = b->id;
    if (s->missing.len > MISSING_BYTES_MAX) {
        s->unnamed++;
        return;
    }
    const char *separator = s->missing.len > 0 ? ", offsets " : "offsets ";
    name_ranges(&s->missing, removed_ranges_without(ranges, &offer->runs), &separator);
    strbuf_printf(&s->missing, " of partition %d", index);
}

static void survey_partition(struct survey *s, partition_id index)
{
    const struct image *image = s->c->image;
    struct removed_ranges ranges = removal_of_partition(image, s->e->id, index).ranges;
    struct rebuilt_offer offer = {.broker = LEADER_NONE};
    if (removed_ranges_are_open(&ranges)) {
        const struct image_partition *p = image_partition(image, s->e->topic_id, index);
        s->is_open = true;
        s->unled = !p || p->leader == LEADER_NONE ? index : s->unled;
    } else if (ranges.count > 0) {
        if (rebuilt_offer_find(image, s->e->id, index, s->attempt, &offer)) {
            const struct image_broker *b = image_broker(image, offer.broker);
            s->has_stale_offer |= !image_broker_active(b) || b->epoch != offer.epoch;
            s->offers_count++;
        }
        if (!rebuilt_offer_is_whole(&offer, &ranges))
            note_missing(s, index, &ranges, &offer);
    }
    s->last_epoch = offer.last_epoch > s->last_epoch ? offer.last_epoch : s->last_epoch;
}

// False: a running broker has yet to answer. *obstacle becomes why more may be offered later, if it may.
static bool have_all_answered(const struct survey *s, const char **obstacle)
{
    static const char *const texts[OBSTACLES] = {[OBSTACLE_ROOM] = NO_ROOM,
                                                 [OBSTACLE_DISK] = "cannot read or write a log directory",
                                                 [OBSTACLE_TRANSACTION] =
                                                     "waits for the end of a transaction"};
    struct controller *c = s->c;
    bool has_any = false;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b));) {
        enum rebuild_obstacle found = OBSTACLE_NONE;
        if (!image_broker_active(b))
            continue;
        if (!removal_answer_find(c->image, s->e->id, b->id, s->attempt, &found))
            return false;
        has_any = true;
        if (found != OBSTACLE_NONE)
            *obstacle = arena_printf(c->arena, "broker %d %s", b->id, texts[found]);
    }
    if (!*obstacle && s->absent != LEADER_NONE)
        *obstacle = arena_printf(c->arena, "broker %d is down and may have them", s->absent);
    return has_any;
}

// A holder takes the place of a replica that is none: one in its rack, or else the last.
static void make_replica(const struct image *image, struct broker_list replicas, struct broker_list holders,
                         broker_id id)
{
    int32_t last = -1, in_rack = -1;
    for (int32_t i = 0; i < replicas.count; i++) {
        if (broker_list_has(holders, replicas.ids[i]))
            continue;
        last = i;
        if (slice_equal(image_broker(image, replicas.ids[i])->rack, image_broker(image, id)->rack))
            in_rack = i;
    }
    if (last >= 0 && !broker_list_has(replicas, id))
        replicas.ids[in_rack >= 0 ? in_rack : last] = id;
}

// The old partition's replicas have the kept segments, and so the room for the records.
static struct kept_partition place_partition(const struct survey *s, partition_id index,
                                             struct broker_list placed)
{
    struct controller *c = s->c;
    const struct image_partition *old = image_partition(c->image, s->e->topic_id, index);
    bool stays = old && old->replicas_count == placed.count;
    for (int32_t i = 0; stays && i < placed.count; i++)
        stays = image_broker_active(image_broker(c->image, partition_replicas(old)[i]));
    struct broker_list replicas = stays ? broker_list_copy(c->arena, PARTITION_LIST(old, replicas)) : placed;
    struct broker_list holders = rebuilt_offer_holders(c->image, s->e->id, index, s->attempt, c->arena);
    for (int32_t i = 0; i < holders.count; i++)
        make_replica(c->image, replicas, holders, holders.ids[i]);
    struct broker_list others = broker_list_minus(c->arena, replicas, holders);
    return (struct kept_partition){replicas, broker_list_minus(c->arena, replicas, others)};
}

// It has fewer replicas than the old one if the cluster has shrunk.
static struct refusal place(struct controller *c, const struct event *e, int32_t count, struct placement *out)
{
    struct slice shape = event_detail(c->image, e->id, SLICE_LIT("shape"));
    (void)private_state_take_word(&shape);
    int64_t wanted = private_state_take_number(&shape);
    int32_t factor = wanted > 0 && wanted <= IMAGE_REPLICAS_MAX ? (int32_t)wanted : 1;
    struct refusal no = controller__place(c, NULL, count, factor, out);
    while (no.code != KE_NONE && --factor > 0)
        no = controller__place(c, NULL, count, factor, out);
    return no;
}

static struct refusal create_topic(const struct survey *s, struct slice name, struct record_list *records)
{
    struct controller *c = s->c;
    struct placement placed;
    struct refusal no = place(c, s->e, s->partitions_count, &placed);
    if (no.code != KE_NONE)
        return no;
    struct kept_partition *partitions = arena_alloc(c->arena, (size_t)placed.count * sizeof *partitions);
    for (partition_id i = 0; i < placed.count; i++)
        partitions[i] = place_partition(
            s, i, broker_list_of(placed.brokers + (size_t)i * (size_t)placed.factor, placed.factor));
    struct image_config_entry configs[RETENTION_KEYS];
    for (int i = 0; i < RETENTION_KEYS; i++)
        configs[i] = (struct image_config_entry){slice_str(retention_keys[i]), slice_str(new_configs[i])};
    struct kept_topic topic = {.epoch = s->last_epoch,
                               .partitions = partitions,
                               .partitions_count = placed.count,
                               .configs = configs,
                               .configs_count = RETENTION_KEYS};
    return topic_undo_begin(c, s->e, &topic, &(struct undo){.name = name}, records);
}

static void fail(const struct survey *s, const char *reason, struct record_list *records)
{
    event_set_detail(records, s->e->id, FAILED_KEY, slice_str(reason));
    event_set_state(records, *s->e, EVENT_KEPT);
}

// A replica with a rebuilt log of its own needs no copy, but a stuck one must not hold up the undo.
static bool waits_for_twins(const struct survey *s, struct record_list *records)
{
    struct controller *c = s->c;
    const char *ignored = NULL;
    struct slice clock = event_detail(c->image, s->e->id, CLOCK_KEY);
    time_ms began = private_state_take_number(&clock), whole_at = private_state_take_number(&clock);
    if (s->offers_count == 0 || began < 0 || have_all_answered(s, &ignored))
        return false;
    if (whole_at >= 0)
        return c->wall >= whole_at && c->wall - whole_at < TWINS_WAIT_MS + (whole_at - began);
    event_set_detail(records, s->e->id, CLOCK_KEY,
                     slice_str(arena_printf(c->arena, "%lld %lld", (long long)began, (long long)c->wall)));
    return true;
}

// A replica that has had no room for a rebuilt log, of a partition with a single one. Without its copy the
// undo could not finish. LEADER_NONE: there is none.
static broker_id find_crowded_replica(const struct survey *s)
{
    const struct image *image = s->c->image;
    for (partition_id i = 0; i < s->partitions_count; i++) {
        const struct image_partition *p = image_partition(image, s->e->topic_id, i);
        struct broker_list holders = rebuilt_offer_holders(image, s->e->id, i, s->attempt, s->c->arena);
        broker_id crowded = LEADER_NONE;
        int32_t roomy = 0;
        for (int32_t k = 0; p && holders.count == 1 && k < p->replicas_count; k++) {
            broker_id id = partition_replicas(p)[k];
            enum rebuild_obstacle found = OBSTACLE_NONE;
            if (id == holders.ids[0] || !removal_answer_find(image, s->e->id, id, s->attempt, &found))
                continue;
            crowded = found == OBSTACLE_ROOM ? id : crowded;
            roomy += found != OBSTACLE_ROOM;
        }
        if (crowded != LEADER_NONE && roomy == 0)
            return crowded;
    }
    return LEADER_NONE;
}

static void conclude(struct survey *s, struct slice name, struct record_list *records)
{
    struct controller *c = s->c;
    const char *obstacle = NULL, *missing = NULL;
    if (s->missing.len > 0 ? !have_all_answered(s, &obstacle) : waits_for_twins(s, records))
        return;
    if (s->unnamed > 0)
        strbuf_printf(&s->missing, ", and offsets of %d further partitions", s->unnamed);
    if (s->missing.len > 0)
        missing = arena_printf(c->arena, "no broker has %s", strbuf_text(&s->missing));
    broker_id crowded = find_crowded_replica(s);
    if (obstacle) {
        fail(s, arena_printf(c->arena, "%s yet; %s", missing, obstacle), records);
    } else if (crowded != LEADER_NONE) {
        fail(s, arena_printf(c->arena, "broker %d " NO_ROOM, crowded), records);
    } else if (s->offers_count == 0 && missing) {
        topic_undo_rule_out(records, s->e, missing);
    } else if (s->offers_count == 0) {
        event_set_state(records, *s->e, EVENT_UNDONE);
    } else {
        struct refusal no = create_topic(s, name, records);
        if (no.code != KE_NONE) {
            record_list_cut(records, 0);
            fail(s, arena_printf(c->arena, "%.*s", SLICE_ARG(no.text)), records);
        } else if (missing) {
            event_set_detail(records, s->e->id, KEPT_GONE_KEY, slice_str(missing));
        }
    }
}

static void await_rebuilt_logs(struct controller *c, const struct event *e, struct record_list *records)
{
    struct slice name = event_detail(c->image, e->id, UNDO_KEY);
    struct survey s = {.c = c,
                       .e = e,
                       .attempt = private_state_take_number(&name),
                       .partitions_count = removal_partition_count(c->image, e),
                       .unled = -1,
                       .absent = LEADER_NONE};
    for (partition_id i = 0; i < s.partitions_count; i++)
        survey_partition(&s, i);
    if (s.unled >= 0)
        fail(&s, arena_printf(c->arena, "partition %d has no leader that can tell what it removed", s.unled),
             records);
    else if (s.has_stale_offer)
        begin_attempt(c, e, name, records);
    else if (!s.is_open)
        conclude(&s, name, records);
    strbuf_fini(&s.missing);
}

// Whether no rebuilt log is the only copy, unless no other replica runs.
static bool is_replicated(const struct image *image, const struct image_topic *t)
{
    for (partition_id i = 0; t && i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        int32_t running = 0;
        for (int32_t k = 0; k < p->replicas_count; k++)
            running += image_broker_active(image_broker(image, partition_replicas(p)[k]));
        if (p->isr_count < 2 && running >= 2)
            return false;
    }
    return true;
}

// The brokers that have given nothing to the new topic still have their parts.
static void keep_the_rest(struct controller *c, const struct event *e, struct record_list *records)
{
    struct slice name = event_detail(c->image, e->id, UNDO_KEY);
    log_offset attempt = private_state_take_number(&name);
    for (partition_id i = 0, count = removal_partition_count(c->image, e); i < count; i++) {
        struct partition_removal p = removal_of_partition(c->image, e->id, i);
        struct rebuilt_offer offer = {0};
        if (!rebuilt_offer_find(c->image, e->id, i, attempt, &offer))
            continue;
        p.ranges = removed_ranges_without(&p.ranges, &offer.runs);
        removal_store_partition(records, e->id, i, &p);
    }
    kept_topic_forget(records, c->image, e->id);
    fail(&(struct survey){.e = e},
         arena_printf(
             c->arena,
             "only a part came back as %.*s. Other brokers have more, so undo it again with --as NAME",
             SLICE_ARG(name)),
         records);
}

void records_undo_go_on(struct controller *c, const struct event *e, struct record_list *records)
{
    struct uuid topic = event_new_topic(c->image, e->id);
    if (uuid_is_zero(topic)) {
        if (records->count == 0) // a topic may need a whole batch, and its name must be free
            await_rebuilt_logs(c, e, records);
    } else if (topic_undo_is_through(c, e) && positions_are_restored(c->image, e) &&
               is_replicated(c->image, image_topic(c->image, topic))) {
        if (!removal_has_more(c->image, e->id) || slice_is_null(event_detail(c->image, e->id, KEPT_GONE_KEY)))
            topic_undo_end(c, e, records);
        else if (records->count == 0)
            keep_the_rest(c, e, records);
    }
}

static const char *describe_evictions(struct controller *c, const struct event *e, const char *what)
{
    const char *brokers = "";
    int32_t count = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b));)
        if (removal_is_evicted(c->image, e->id, b->id))
            brokers = arena_printf(c->arena, "%s%s%d", brokers, count++ > 0 ? "," : "", b->id);
    if (count == 0)
        return what;
    return arena_printf(c->arena, "%s; broker%s %s erased records of it to free space, so an undo may fail",
                        what, count > 1 ? "s" : "", brokers);
}

struct slice records_undo_describe(struct controller *c, const struct event *e, const char *what)
{
    if (e->state == EVENT_KEPT)
        what = describe_evictions(c, e, what);
    struct slice failed = event_detail(c->image, e->id, FAILED_KEY);
    if (!slice_is_null(failed))
        what = arena_printf(c->arena, "%s; the last undo failed: %.*s", what, SLICE_ARG(failed));
    if (!slice_is_null(event_detail(c->image, e->id, SLICE_LIT(REMOVAL_EXPIRED))))
        what = arena_printf(c->arena, "%s; older records have expired since", what);
    else if (e->state == EVENT_UNDONE && uuid_is_zero(event_new_topic(c->image, e->id)))
        what = arena_printf(c->arena, "%s; it had removed no record", what);
    return topic_undo_describe(c, e, what);
}
