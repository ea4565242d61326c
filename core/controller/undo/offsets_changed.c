// SPDX-License-Identifier: Apache-2.0
// The event of a group's offsets that were reset or deleted, or have expired.
//
// The group's coordinator reports the change once it is committed, with the former offsets (positions.h). An
// undo only marks the event. The coordinator then writes them again, or refuses, and reports which it did.
//
//   kept --undo--> undoing --stored--> undone
//     ^---------------' refused
#include "core/base/bytes.h"
#include "core/base/hmap.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/position_reports.h"
#include "core/metadata/topic_copy.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/security/authorize.h"

#define DETAIL_PARTITIONS SLICE_LIT("partitions") // COUNT [TOPIC-ID]: the topic, if there is only one
#define DETAIL_REFUSED SLICE_LIT("refused")       // why the latest undo was

#define SERIES_MS 60000        // for so long, the changes of a series join its event
#define EVENTS_OF_GROUP_MAX 10 // beyond that, its two oldest become one

static struct offsets_change change_of(const struct controller *c, const struct event *e)
{
    struct offsets_change change;
    (void)offsets_change_parse(event_detail(c->image, e->id, DETAIL_CHANGE), &change);
    return change;
}

static struct positions former_offsets(struct controller *c, log_offset id)
{
    struct positions list = {.arena = c->arena};
    positions_read(&list, c->image, id, 0);
    return list;
}

static bool is_of_group(const struct event *e, struct slice group)
{
    return e->type == EVENT_OFFSETS_CHANGED && slice_equal(e->subject, group);
}

static const char *count_partitions(struct controller *c, int64_t count)
{
    return arena_printf(c->arena, "%lld partition%s", (long long)count, count == 1 ? "" : "s");
}

// ---- describing

static const char *describe_partitions(struct controller *c, const struct event *e)
{
    struct slice text = event_detail(c->image, e->id, DETAIL_PARTITIONS);
    const char *count = count_partitions(c, private_state_take_number(&text));
    struct uuid id;
    const struct image_topic *t = uuid_parse(text, &id) ? image_topic(c->image, id) : NULL;
    if (!t || (c->caller && !authorize_quiet(c->caller, ACL_DESCRIBE, ACL_TOPIC, topic_name(t))))
        return count;
    return arena_printf(c->arena, "%s of %.*s", count, SLICE_ARG(topic_name(t)));
}

static const char *describe_distance(struct controller *c, int64_t offsets, const char *direction)
{
    return offsets > 0 ? arena_printf(c->arena, ", %lld %s", (long long)offsets, direction) : "";
}

static const char *describe_refusal(struct controller *c, const struct event *e)
{
    struct slice why = event_detail(c->image, e->id, DETAIL_REFUSED);
    if (slice_equal_str(why, REFUSAL_MEMBERS))
        return "; the last undo failed: the group has members, so stop its consumers first";
    return slice_is_null(why) ? "" : "; the last undo failed: a share group has taken the name";
}

static struct slice describe_in(struct controller *c, const struct event *e, const char *partitions)
{
    static const char *const deeds[] = {[CHANGE_RESET] = "was reset in",
                                        [CHANGE_OFFSETS_DELETED] = "had its offsets deleted in",
                                        [CHANGE_GROUP_DELETED] = "was deleted, with its offsets in",
                                        [CHANGE_EXPIRED] = "had its offsets expire in",
                                        [CHANGE_OUTLIVED] = "had its offsets expire after their records in",
                                        [CHANGE_SEVERAL] = "was changed several times in"};
    struct offsets_change change = change_of(c, e);
    return slice_str(arena_printf(c->arena, "group %.*s %s %s%s%s%s", SLICE_ARG(e->subject),
                                  deeds[change.kind], partitions,
                                  describe_distance(c, change.forward, "forward"),
                                  describe_distance(c, change.back, "back"), describe_refusal(c, e)));
}

static struct slice describe(struct controller *c, const struct event *e)
{
    return describe_in(c, e, describe_partitions(c, e));
}

static struct slice describe_alone(struct controller *c, const struct event *e)
{
    struct slice text = event_detail(c->image, e->id, DETAIL_PARTITIONS);
    return describe_in(c, e, count_partitions(c, private_state_take_number(&text)));
}

// ---- a change

static void set_change(struct controller *c, log_offset id, struct offsets_change change,
                       struct record_list *records)
{
    struct slice text = offsets_change_format(change, c->arena);
    if (!slice_equal(text, event_detail(c->image, id, DETAIL_CHANGE)))
        event_set_detail(records, id, DETAIL_CHANGE, text);
}

static void set_partitions(struct controller *c, log_offset id, const struct positions *all,
                           struct record_list *records)
{
    char topic[UUID_TEXT_BYTES];
    uuid_format(all->items[0].topic, topic);
    for (int32_t i = 1; i < all->count; i++)
        if (!uuid_equal(all->items[i].topic, all->items[0].topic))
            topic[0] = '\0';
    event_set_detail(records, id, DETAIL_PARTITIONS,
                     slice_str(arena_printf(c->arena, "%d %s", all->count, topic)));
}

static bool is_listed(struct hmap *set, const struct position *p, struct arena *arena)
{
    uint8_t *key = arena_alloc(arena, sizeof p->topic + sizeof p->partition);
    memcpy(key, p->topic.b, sizeof p->topic);
    bytes_store_be32(key + sizeof p->topic, (uint32_t)p->partition);
    return controller__seen(set, slice_of(key, sizeof p->topic + sizeof p->partition));
}

// Adds the offsets of the partitions that the event does not have yet. False: they do not fit.
static bool add_offsets(struct controller *c, log_offset id, const struct positions *later,
                        struct record_list *records)
{
    struct positions all = former_offsets(c, id), added = {.arena = c->arena};
    struct hmap listed;
    hmap_init_for_peers(&listed, HMAP_SLICE);
    for (int32_t i = 0; i < all.count; i++)
        (void)is_listed(&listed, &all.items[i], c->arena);
    for (int32_t i = 0; i < later->count; i++) {
        if (!is_listed(&listed, &later->items[i], c->arena)) {
            positions_add(&added, later->items[i]);
            positions_add(&all, later->items[i]);
        }
    }
    hmap_fini(&listed);
    struct slice *texts = NULL;
    int32_t count = 0;
    size_t used = positions_stored_bytes(c->image, id);
    if (used > POSITIONS_EVENT_BYTES_MAX ||
        !positions_encode(&added, POSITIONS_EVENT_BYTES_MAX - used, &texts, &count))
        return false;
    positions_store(records, c->image, id, 0, texts, count);
    if (count > 0)
        set_partitions(c, id, &all, records);
    return true;
}

// A report that arrives twice ends here too.
static bool join_series(struct controller *c, const struct event *last,
                        const struct kp_report_history_request *in, struct offsets_change change,
                        const struct positions *former, struct record_list *records)
{
    struct offsets_change first = change_of(c, last);
    if (last->state != EVENT_KEPT || first.series != change.series || !slice_equal(last->by, in->principal) ||
        c->wall - last->time >= SERIES_MS || !add_offsets(c, last->id, former, records))
        return false;
    if (first.forward != change.forward || first.back != change.back || records->count > 0)
        first.forward = first.back = 0;
    set_change(c, last->id, first, records);
    return true;
}

// The older event then leads back to before both. True: the group has one event less.
static bool join_oldest(struct controller *c, const struct event *events, int32_t count, struct slice group,
                        struct record_list *records)
{
    const struct event *kept[EVENTS_OF_GROUP_MAX];
    int32_t found = 0;
    for (int32_t i = 0; i < count && found < EVENTS_OF_GROUP_MAX; i++)
        if (is_of_group(&events[i], group) && events[i].state == EVENT_KEPT)
            kept[found++] = &events[i];
    if (found < EVENTS_OF_GROUP_MAX)
        return false;
    struct positions later = former_offsets(c, kept[1]->id);
    if (!add_offsets(c, kept[0]->id, &later, records))
        return false;
    struct offsets_change both = {.kind = CHANGE_SEVERAL, .short_lived = change_of(c, kept[0]).short_lived};
    set_change(c, kept[0]->id, both, records);
    event_delete(records, c->image, kept[1]->id);
    return true;
}

// Makes room for one more event of `group`. Those of short-lived groups go first, so that a flood of them
// leaves the others alone.
static void make_room(struct controller *c, const struct event *events, int32_t count, struct slice group,
                      struct record_list *records)
{
    int32_t total = join_oldest(c, events, count, group, records) ? 0 : 1;
    size_t bytes = POSITIONS_REPORT_BYTES_MAX;
    for (const struct event *e = events; e < events + count; e++) {
        total += e->type == EVENT_OFFSETS_CHANGED;
        bytes += e->type == EVENT_OFFSETS_CHANGED ? positions_stored_bytes(c->image, e->id) : 0;
    }
    for (int pass = 0; pass < 2; pass++) {
        for (const struct event *e = events; e < events + count; e++) {
            if ((total <= EVENTS_OF_TYPE_MAX && bytes <= POSITIONS_TYPE_BYTES_MAX) ||
                records->count >= CONTROLLER_RECORDS_MAX / 2)
                return;
            if (e->type != EVENT_OFFSETS_CHANGED || e->state == EVENT_UNDOING || is_of_group(e, group) ||
                change_of(c, e).short_lived != (pass == 0))
                continue;
            total--;
            bytes -= positions_stored_bytes(c->image, e->id);
            event_delete(records, c->image, e->id);
        }
    }
}

// A discard takes back all that a drill does. An undo after a later failover must not give a group the
// offsets that it had in the drill, or the group would skip what only the drill has read.
static void leave_out_drills(const struct controller *c, struct positions *former,
                             struct offsets_change *change)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < former->count; i++)
        if (!topic_is_in_drill(c->image, former->items[i].topic))
            former->items[kept++] = former->items[i];
    if (kept < former->count)
        change->forward = change->back = 0;
    former->count = kept;
}

static enum kafka_error note_change(struct controller *c, const struct kp_report_history_request *in,
                                    struct record_list *records)
{
    struct offsets_change change;
    struct positions former = {.arena = c->arena};
    if (!offsets_change_parse(in->details[0].value, &change) || !position_reports_decode(in, &former) ||
        former.count == 0 || in->subject.len > POSITION_GROUP_BYTES_MAX ||
        in->principal.len > POSITION_GROUP_BYTES_MAX)
        return KE_INVALID_REQUEST;
    leave_out_drills(c, &former, &change);
    if (controller__undo_ms(c) == 0 || former.count == 0)
        return KE_NONE;
    int32_t count = 0;
    const struct event *events = events_list(c->image, c->arena, &count), *last = NULL;
    for (int32_t i = 0; i < count; i++)
        last = is_of_group(&events[i], in->subject) ? &events[i] : last;
    if (last && join_series(c, last, in, change, &former, records))
        return KE_NONE;
    struct event e = controller__event(c, EVENT_OFFSETS_CHANGED, UUID_ZERO, in->subject, records);
    e.by = in->principal;
    event_store(records, &e);
    set_change(c, e.id, change, records);
    (void)add_offsets(c, e.id, &former, records); // a report is smaller than an event
    make_room(c, events, count, in->subject, records);
    return KE_NONE;
}

// ---- the undo

static struct refusal admit_topic(struct controller *c, const struct event *e, struct uuid former,
                                  const struct image_topic *t, struct record_list *records)
{
    if (c->caller && !authorize(c->caller, ACL_READ, ACL_TOPIC, topic_name(t)))
        return controller__refuse(c, KE_TOPIC_AUTHORIZATION_FAILED,
                                  "Undoing this entry needs READ on each of its topics.");
    if (topic_follows_source(c->image, topic_id(t)))
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "A mirror sets the offsets of '%.*s'; undo the change at its source.",
                                  SLICE_ARG(topic_name(t)));
    if (!uuid_equal(former, topic_id(t))) {
        char from[UUID_TEXT_BYTES], to[UUID_TEXT_BYTES];
        uuid_format(former, from);
        uuid_format(topic_id(t), to);
        event_set_detail(records, e->id, slice_str(arena_printf(c->arena, DETAIL_TOPIC "%s", from)),
                         slice_str(to));
    }
    return NO_REFUSAL;
}

static struct refusal admit_group(struct controller *c, const struct event *e, const struct event *events,
                                  int32_t count)
{
    if (c->caller && !authorize(c->caller, ACL_READ, ACL_GROUP, e->subject))
        return controller__refuse(c, KE_GROUP_AUTHORIZATION_FAILED,
                                  "Undoing this entry needs READ on the group '%.*s'.",
                                  SLICE_ARG(e->subject));
    if (positions_coordinator_of(c->image, e->subject) == LEADER_NONE)
        return controller__refuse(c, KE_COORDINATOR_NOT_AVAILABLE,
                                  "The group has no coordinator; see 'kraft-admin health'.");
    for (int32_t i = 0; i < count; i++)
        if (is_of_group(&events[i], e->subject) && events[i].state == EVENT_UNDOING)
            return controller__refuse(c, KE_INVALID_REQUEST,
                                      "Entry %lld of the same group is being undone; wait for it.",
                                      (long long)events[i].id);
    return NO_REFUSAL;
}

static struct refusal undo(struct controller *c, const struct event *e, struct undo *undo,
                           struct record_list *records)
{
    if (undo->name.len > 0)
        return controller__refuse(c, KE_INVALID_REQUEST, "This entry creates no topic, so it takes no name.");
    int32_t count = 0, gone = 0;
    const struct event *events = events_list(c->image, c->arena, &count);
    struct refusal no = admit_group(c, e, events, count);
    struct positions former = former_offsets(c, e->id);
    const struct image_topic *t = NULL;
    for (int32_t i = 0; i < former.count && no.code == KE_NONE; i++) {
        struct uuid topic = former.items[i].topic;
        if (i == 0 || !uuid_equal(topic, former.items[i - 1].topic)) {
            t = image_topic(c->image, topic_last_id(c->image, events, count, topic));
            no = t ? admit_topic(c, e, topic, t, records) : NO_REFUSAL;
        }
        gone += t == NULL;
    }
    if (no.code != KE_NONE)
        return no;
    if (gone == former.count)
        return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION,
                                  "The topics of these offsets have been deleted since; undo that first.");
    event_set_state(records, *e, EVENT_UNDOING);
    event_set_detail(records, e->id, DETAIL_REFUSED, SLICE_NULL);
    event_set_detail(records, e->id, SLICE_LIT(DETAIL_ATTEMPT),
                     slice_str(arena_printf(c->arena, "%lld", (long long)c->next_offset)));
    undo->idle_groups = arena_alloc(c->arena, sizeof *undo->idle_groups);
    undo->idle_groups[undo->idle_groups_count++] = arena_dup_slice(c->arena, e->subject);
    undo->advice = SLICE_LIT("stop its consumers first");
    undo->outcome = slice_str(arena_printf(
        c->arena, "Group %.*s has its former offsets in %s%s.", SLICE_ARG(e->subject),
        count_partitions(c, former.count - gone),
        gone > 0 ? arena_printf(c->arena, ", but not in %s of deleted topics", count_partitions(c, gone))
                 : ""));
    return NO_REFUSAL;
}

static enum kafka_error note_undone(struct controller *c, const struct kp_report_history_request *in,
                                    struct record_list *records)
{
    struct slice refusal = in->details[0].value;
    log_offset attempt = private_state_take_number(&refusal);
    struct event e;
    if (attempt < 0 || !event_find(c->image, in->id, &e) || offsets_undo_attempt(c->image, &e) != attempt)
        return KE_NONE;
    if (positions_coordinator_of(c->image, e.subject) != in->broker_id) // its successor may decide otherwise
        return KE_NOT_COORDINATOR;
    event_set_state(records, e, refusal.len > 0 ? EVENT_KEPT : EVENT_UNDONE);
    if (refusal.len > 0)
        event_set_detail(records, e.id, DETAIL_REFUSED, private_state_take_word(&refusal));
    return KE_NONE;
}

// ---- reports

static struct refusal report(struct controller *c, const struct kp_report_history_request *in,
                             struct record_list *records)
{
    static const struct {
        const char *key;
        enum kafka_error (*take)(struct controller *c, const struct kp_report_history_request *in,
                                 struct record_list *records);
    } reports[] = {{REPORT_CHANGE, note_change},
                   {REPORT_UNDONE, note_undone},
                   {REPORT_POSITIONS, position_reports_store},
                   {REPORT_SHARE_POSITIONS, position_reports_store},
                   {REPORT_PENDING, position_reports_pending},
                   {REPORT_RESTORED, position_reports_restored},
                   {REPORT_ABSENT, position_reports_absent}};
    for (size_t i = 0; in->details_count > 0 && i < sizeof reports / sizeof *reports; i++)
        if (slice_equal_str(in->details[0].key, reports[i].key))
            return (struct refusal){reports[i].take(c, in, records), SLICE_NULL};
    return (struct refusal){KE_INVALID_REQUEST, SLICE_NULL};
}

const struct event_kind offsets_changed_kind = {
    .describe = describe, .describe_alone = describe_alone, .report = report, .undo = undo};
