// SPDX-License-Identifier: Apache-2.0
// Stores the events of trims and lowered retentions, and the ranges that leaders report for them.
#include "core/controller/undo/records_removed.h"

#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/config/cleanup_change.h"
#include "core/controller/protected_topics.h"
#include "core/controller/undo/positions.h"
#include "core/protocol/gen/report_history_request.h"

#define RECORDS_OF_EVENT (8 + 2 * RETENTION_KEYS) // at most, when it begins

// ---- ranges -----------------------------------------------------------------------------------------------
// Some events of the history, oldest first.
struct listing {
    const struct event *events;
    int32_t count;
};

static struct listing listing_about(struct controller *c, struct slice name)
{
    struct listing l;
    l.events = events_about(c->image, name, c->arena, &l.count);
    return l;
}

static struct removals removals_among(struct controller *c, struct listing l, struct slice name,
                                      struct uuid topic)
{
    int32_t count = 0;
    for (const struct event *e = l.events; e < l.events + l.count; e++)
        count += uuid_equal(e->topic_id, topic);
    struct removals r = {c->image, arena_alloc(c->arena, ((size_t)count + 1) * sizeof *r.events), 0};
    for (const struct event *e = l.events; count > 0 && e < l.events + l.count; e++)
        if (uuid_equal(e->topic_id, topic) && (slice_is_null(name) || slice_equal(e->subject, name)) &&
            removal_keeps(c->image, e))
            r.events[r.count++] = *e;
    return r;
}

static struct removals removals_of(struct controller *c, struct slice name, struct uuid topic)
{
    return removals_among(c, listing_about(c, name), name, topic);
}

// An earlier lowered retention may be undone too, so what that has replaced counts.
static void store_former_retention(struct controller *c, const struct image_topic *t,
                                   const struct event *added, struct listing history,
                                   struct record_list *records)
{
    struct cleanup_change now =
        protected_topics__change_of(c, t, &(struct config_edits){.layer = CONFIG_SOURCE_TOPIC});
    struct former_retention former = {now.age.former, now.size.former, now.was_compacted};
    if (slice_equal(added->by, EVENT_BY_RETENTION)) // that age is what has removed the records
        former.ms = INT64_MAX;
    struct removals all = removals_among(c, history, topic_name(t), topic_id(t));
    for (const struct event *e = all.events; e < all.events + all.count; e++) {
        if (removal_is_trim(c->image, e))
            continue;
        struct former_retention earlier = removal_former_retention(c->image, e->id);
        former.ms = earlier.ms > former.ms ? earlier.ms : former.ms;
        former.bytes = earlier.bytes > former.bytes ? earlier.bytes : former.bytes;
        former.is_compacted |= earlier.is_compacted;
    }
    event_set_detail(records, added->id, SLICE_LIT("former"),
                     slice_str(arena_printf(c->arena, "%lld %lld %d", (long long)former.ms,
                                            (long long)former.bytes, former.is_compacted)));
}

// `history` has at least the events about the topic.
static struct event begin_event(struct controller *c, const struct image_topic *t, const char *cause,
                                struct slice by, time_ms began, struct listing history,
                                struct record_list *records)
{
    struct event e = controller__event(c, EVENT_RECORDS_REMOVED, topic_id(t), topic_name(t), records);
    const struct image_partition *p = topic_partition(t, 0);
    e.by = slice_is_null(by) ? e.by : by;
    event_store(records, &e);
    event_set_detail(records, e.id, SLICE_LIT("cause"), slice_str(cause));
    event_set_detail(records, e.id, SLICE_LIT("shape"),
                     slice_str(arena_printf(c->arena, "%d %d", topic_partition_count(t),
                                            p ? p->replicas_count - p->adding_count : 1)));
    int64_t round = removal_present_round(c->image, topic_id(t));
    if (round > 0)
        event_set_detail(records, e.id, REMOVAL_ROUND_KEY,
                         slice_str(arena_printf(c->arena, "%lld", (long long)round)));
    store_former_retention(c, t, &e, history, records);
    positions_include_share_groups(records, c->image, &e, began);
    return e;
}

// ---- a lowered retention ----------------------------------------------------------------------------------
static void store_config(struct record_list *records, log_offset id, const char *when, const char *key,
                         struct slice value)
{
    if (!slice_is_null(value))
        event_set_detail(records, id, slice_str(arena_printf(records->arena, "%s %s", when, key)), value);
}

// One request may lower the retention of hundreds of topics, so *history is listed once, when it is needed.
static void store_if_lowered(struct controller *c, const struct image_topic *t,
                             const struct config_edits *edits, struct listing *history,
                             struct record_list *records)
{
    if (!cleanup_change_is_possible(edits) || !removal_is_possible(c->image, t))
        return;
    struct cleanup_change change = protected_topics__change_of(c, t, edits);
    if (change.tiered || (!change.age.lowered && !change.size.lowered))
        return;
    if (!history->events)
        history->events = events_list(c->image, c->arena, &history->count);
    struct event e = begin_event(c, t, "retention", SLICE_NULL, c->wall, *history, records);
    for (const char *const *key = retention_keys; key < retention_keys + RETENTION_KEYS; key++) {
        struct slice value = image_config_value(c->image, CONFIG_RESOURCE_TOPIC, e.subject, slice_str(*key));
        store_config(records, e.id, "before", *key, value);
        for (size_t i = 0; i < edits->count; i++)
            value = slice_equal_str(edits->pairs[i].name, *key) ? edits->pairs[i].value : value;
        store_config(records, e.id, "after", *key, value);
    }
}

// The name of the topic whose config the record changes; null if it is another record.
static struct slice topic_of(const struct metadata_record *r)
{
    bool fits = r->type == METADATA_CONFIG && r->body.config.resource_type == CONFIG_RESOURCE_TOPIC;
    return fits ? r->body.config.resource_name : SLICE_NULL;
}

void records_removed_store_events(struct controller *c, uint32_t first, struct record_list *records)
{
    uint32_t end = first < records->count && controller__undo_ms(c) > 0 ? records->count : first;
    struct config_pair *pairs = arena_alloc(c->arena, (end - first + 1) * sizeof *pairs);
    struct listing history = {0};
    for (uint32_t i = first; i < end;) {
        struct slice name = topic_of(&records->items[i]);
        struct config_edits edits = {.layer = CONFIG_SOURCE_TOPIC, .pairs = pairs};
        const struct image_topic *t = slice_is_null(name) ? NULL : image_topic_named(c->image, name);
        for (; t && i < end && slice_equal(topic_of(&records->items[i]), name); i++)
            pairs[edits.count++] =
                (struct config_pair){records->items[i].body.config.name, records->items[i].body.config.value};
        if (!t)
            i++;
        else if (records->count + RECORDS_OF_EVENT <= CONTROLLER_RECORDS_MAX)
            store_if_lowered(c, t, &edits, &history, records);
    }
}

// Ends an open range at `to`. With `again` above 0, it opens again there.
static void close_range(struct controller *c, log_offset id, partition_id index, log_offset to,
                        log_offset again, struct record_list *records)
{
    struct partition_removal p = removal_of_partition(c->image, id, index);
    if (!removed_ranges_are_open(&p.ranges))
        return;
    log_offset from = p.ranges.items[--p.ranges.count].from;
    removed_ranges_add(&p.ranges, from, to);
    if (again > 0)
        removed_ranges_add(&p.ranges, again > from ? again : from, RANGE_OPEN);
    removal_store_partition(records, id, index, &p);
}

// Gives a range to event `id`, and takes it from the open ranges of the others. The retention in force gets
// what follows, so no trim's range stays open beside it.
static void claim(struct controller *c, const struct removals *all, const struct event *in_force,
                  log_offset id, partition_id index, struct removed_range range, struct record_list *records)
{
    struct partition_removal p = removal_of_partition(c->image, id, index);
    if (range.to <= removed_ranges_end(&p.ranges))
        return;
    if (range.to != RANGE_OPEN && p.trims++ >= EXACT_TRIMS_MAX && !in_force)
        range.to = RANGE_OPEN;
    removed_ranges_add(&p.ranges, range.from, range.to);
    removal_store_partition(records, id, index, &p);
    for (const struct event *e = all->events; e < all->events + all->count; e++)
        if (e->id != id)
            close_range(c, e->id, index, range.from, e == in_force ? range.to : 0, records);
}

// What a report says of each partition under this key; zero for the others. A detail with one offset gives
// a range that is open.
static struct removed_range *ranges_in(struct controller *c, const struct kp_report_history_request *in,
                                       const char *key, int32_t count)
{
    struct removed_range *ranges = arena_zalloc(c->arena, ((size_t)count + 1) * sizeof *ranges);
    for (int32_t i = 0; i < in->details_count; i++) {
        struct slice text = in->details[i].value;
        int64_t index = private_state_take_number(&text);
        struct removed_range r = {.from = private_state_take_number(&text)};
        r.to = text.len > 0 ? private_state_take_number(&text) : RANGE_OPEN;
        if (slice_equal_str(in->details[i].key, key) && index >= 0 && index < count && r.from >= 0 &&
            r.to > r.from && r.to > ranges[index].to)
            ranges[index] = r;
    }
    return ranges;
}

// A report can have waited for a controller, while its leader has gone on with the trim.
static time_ms time_of_trim(const struct controller *c, const struct kp_report_history_request *in)
{
    struct slice text = in->details[0].value;
    for (int i = 0; i < 3; i++)
        (void)private_state_take_word(&text);
    time_ms told = private_state_take_number(&text);
    return told >= 0 && told < c->wall ? told : c->wall;
}

static void take_trim(struct controller *c, const struct kp_report_history_request *in,
                      struct record_list *records)
{
    const struct image_topic *t = image_topic(c->image, in->topic_id);
    int64_t undo_ms = controller__undo_ms(c);
    if (!t || undo_ms == 0 || !removal_is_possible(c->image, t))
        return;
    struct removals all = removals_of(c, topic_name(t), in->topic_id);
    const struct event *in_force = removals_in_force(&all);
    const struct event *joined = removals_to_join(&all, in->principal, c->wall, undo_ms);
    const struct removed_range *ranges = ranges_in(c, in, REMOVAL_TRIM, topic_partition_count(t));
    log_offset id = joined ? joined->id : -1;
    uint32_t before = records->count;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        if (ranges[i].to == 0 || ranges[i].to == RANGE_OPEN)
            continue;
        if (id < 0)
            id = begin_event(c, t, "trim", in->principal, time_of_trim(c, in),
                             listing_about(c, topic_name(t)), records)
                     .id;
        claim(c, &all, in_force, id, i, ranges[i], records);
    }
    if (joined && records->count > before)
        event_set_detail(records, id, REMOVAL_JOINED_KEY,
                         slice_str(arena_printf(c->arena, "%lld", (long long)c->wall)));
}

// A lowered retention can outlast a failback. What it removes afterwards may have the offsets that its event
// has kept for the tail, and one undo could bring back only one of the two. So it goes on in a new event,
// whose ranges the leaders then open.
static void continue_retention(struct controller *c, const struct event *e, struct record_list *records)
{
    const struct image_topic *t = image_topic(c->image, e->topic_id);
    log_offset id =
        begin_event(c, t, "retention", e->by, c->wall, listing_about(c, topic_name(t)), records).id;
    for (const char *const *key = retention_keys; key < retention_keys + RETENTION_KEYS; key++) {
        store_config(records, id, "before", *key, removal_config(c->image, e, "before", *key));
        store_config(records, id, "after", *key, removal_config(c->image, e, "after", *key));
    }
    event_set_detail(records, e->id, REMOVAL_CONTINUED_KEY,
                     slice_str(arena_printf(c->arena, "%lld", (long long)id)));
}

// Only the retention in force opens ranges, and a late report cannot close those.
static void take_ranges(struct controller *c, const struct event *e,
                        const struct kp_report_history_request *in, struct record_list *records)
{
    struct removals all = removals_of(c, e->subject, e->topic_id);
    const struct event *in_force = removals_in_force(&all);
    bool opens = in_force && in_force->id == e->id;
    if (opens && !removal_is_of_present_round(c->image, e)) {
        continue_retention(c, e, records);
        return;
    }
    int32_t count = removal_partition_count(c->image, e);
    const struct removed_range *ranges = ranges_in(c, in, opens ? REMOVAL_OPEN : REMOVAL_CLOSE, count);
    for (partition_id i = 0; i < count; i++) {
        if (ranges[i].to == RANGE_OPEN && opens)
            claim(c, &all, in_force, e->id, i, ranges[i], records);
        else if (ranges[i].to == RANGE_OPEN)
            close_range(c, e->id, i, ranges[i].from, 0, records);
    }
}

// Rebuilt logs begin where their ranges do, so they are built anew.
static void take_expiry(struct controller *c, const struct event *e,
                        const struct kp_report_history_request *in, struct record_list *records)
{
    uint32_t before = records->count;
    int32_t count = removal_attempt(c->image, e) >= 0 ? removal_partition_count(c->image, e) : 0;
    const struct removed_range *left = ranges_in(c, in, REMOVAL_EXPIRED, count);
    for (partition_id i = 0; i < count; i++) {
        struct partition_removal p = removal_of_partition(c->image, e->id, i);
        if (removed_ranges_next(&p.ranges, 0) >= left[i].from)
            continue;
        p.ranges = removed_ranges_within(&p.ranges, left[i].from, RANGE_OPEN);
        removal_store_partition(records, e->id, i, &p);
    }
    if (records->count == before)
        return;
    event_set_detail(records, e->id, SLICE_LIT(REMOVAL_EXPIRED), SLICE_LIT("yes"));
    records_undo_begin_anew(c, e, records);
}

static struct refusal report(struct controller *c, const struct kp_report_history_request *in,
                             struct record_list *records)
{
    struct event e;
    uint32_t before = records->count;
    if (in->details_count < 1 || in->details_count > REMOVAL_DETAILS_MAX || in->principal.len > INT16_MAX / 2)
        return controller__refuse(c, KE_INVALID_REQUEST, "The report is empty or too large.");
    if (in->id < 0)
        take_trim(c, in, records);
    else if (!event_find(c->image, in->id, &e) || !uuid_equal(e.topic_id, in->topic_id) ||
             !removal_keeps(c->image, &e))
        return NO_REFUSAL;
    else if (slice_equal_str(in->details[0].key, REMOVAL_REBUILT) ||
             slice_equal_str(in->details[0].key, REMOVAL_ANSWERED))
        records_undo_take_report(c, &e, in, records);
    else if (slice_equal_str(in->details[0].key, REMOVAL_EXPIRED))
        take_expiry(c, &e, in, records);
    else
        take_ranges(c, &e, in, records);
    if (records->count <= CONTROLLER_RECORDS_MAX)
        return NO_REFUSAL;
    record_list_cut(records, before);
    return controller__refuse(c, KE_POLICY_VIOLATION, "The report changes too much at once.");
}

struct removals records_removed_of(struct controller *c, const struct image_topic *t)
{
    return removals_of(c, topic_name(t), topic_id(t));
}

// ---- describing -------------------------------------------------------------------------------------------
static void describe_configs(const struct image *image, const struct event *e, struct strbuf *text)
{
    const char *separator = " keeps less: ";
    for (const char *const *key = retention_keys; key < retention_keys + RETENTION_KEYS; key++) {
        struct slice before = removal_config(image, e, "before", *key);
        struct slice after = removal_config(image, e, "after", *key);
        if (slice_equal(before, after))
            continue;
        before = slice_is_null(before) ? SLICE_LIT("the default") : before;
        after = slice_is_null(after) ? SLICE_LIT("the default") : after;
        strbuf_printf(text, "%s%s went from %.*s to %.*s", separator, *key, SLICE_ARG(before),
                      SLICE_ARG(after));
        separator = ", ";
    }
}

static void describe_trims(const struct image *image, const struct event *e, struct strbuf *text)
{
    int64_t offsets = 0, partitions = 0;
    bool is_routine = false;
    for (partition_id i = 0, count = removal_partition_count(image, e); i < count; i++) {
        struct partition_removal p = removal_of_partition(image, e->id, i);
        if (__builtin_add_overflow(offsets, removed_ranges_size(&p.ranges), &offsets))
            offsets = INT64_MAX;
        partitions += p.trims > 0;
        is_routine |= removed_ranges_are_open(&p.ranges);
    }
    if (slice_equal(e->by, EVENT_BY_RETENTION))
        strbuf_printf(text, " had records expire early in %s, by old timestamps or a jump of the clock",
                      units_count(partitions, "partition").text);
    else if (is_routine)
        strbuf_printf(text, " is trimmed again and again in %s", units_count(partitions, "partition").text);
    else
        strbuf_printf(text, " was trimmed by %s in %s", units_count(offsets, "offset").text,
                      units_count(partitions, "partition").text);
}

struct slice records_removed_describe_trims(const struct image *image, const struct event *e,
                                            struct arena *arena)
{
    struct strbuf text = {0};
    strbuf_add_slice(&text, e->subject);
    describe_trims(image, e, &text);
    struct slice what = arena_dup_slice(arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return what;
}

static struct slice describe(struct controller *c, const struct event *e)
{
    struct strbuf text = {0};
    strbuf_add_slice(&text, e->subject);
    (removal_is_trim(c->image, e) ? describe_trims : describe_configs)(c->image, e, &text);
    const char *what = arena_printf(c->arena, "%s", strbuf_text(&text));
    strbuf_fini(&text);
    return records_undo_describe(c, e, what);
}

const struct event_kind records_removed_kind = {
    .describe = describe, .report = report, .undo = records_undo_begin, .go_on = records_undo_go_on};
