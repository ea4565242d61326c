// SPDX-License-Identifier: Apache-2.0
// Reads and stores the details of a removal.
#include "core/controller/undo/removal.h"

#include <stdio.h>

#include "core/base/strbuf.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/positions.h"
#include "core/metadata/mirror/mirrors.h"

#define KEY_BYTES 40
#define TWINS_BYTES_MAX 400 // a report may come again and again

const char *const retention_keys[RETENTION_KEYS] = {"retention.ms", "retention.bytes", "cleanup.policy"};

static struct slice key_of(const char *word, int32_t number, char out[KEY_BYTES])
{
    (void)snprintf(out, KEY_BYTES, "%s %d", word, number);
    return slice_str(out);
}

bool removal_is_possible(const struct image *image, const struct image_topic *t)
{
    return !undo_obstacle(undo_facts_of(image, t));
}

bool removal_is_trim(const struct image *image, const struct event *e)
{
    return slice_equal_str(event_detail(image, e->id, SLICE_LIT("cause")), "trim");
}

bool removal_is_routine(const struct image *image, const struct event *e)
{
    bool is_routine = false;
    if (e->type != EVENT_RECORDS_REMOVED || !removal_is_trim(image, e))
        return false;
    for (partition_id i = 0, count = removal_partition_count(image, e); i < count && !is_routine; i++)
        is_routine = removal_of_partition(image, e->id, i).trims > EXACT_TRIMS_MAX;
    return is_routine;
}

bool removal_has_later_parts(const struct image *image, const struct event *e)
{
    return e->type == EVENT_RECORDS_REMOVED &&
           (!removal_is_trim(image, e) || !slice_is_null(event_detail(image, e->id, REMOVAL_JOINED_KEY)));
}

int64_t removal_round(const struct image *image, log_offset id)
{
    struct slice text = event_detail(image, id, REMOVAL_ROUND_KEY);
    return text.len > 0 ? private_state_take_number(&text) : 0;
}

int64_t removal_present_round(const struct image *image, struct uuid topic)
{
    struct mirrored_topic origin;
    return mirrored_topic_of(image, topic, &origin) ? origin.round : 0;
}

bool removal_is_of_present_round(const struct image *image, const struct event *e)
{
    return removal_round(image, e->id) == removal_present_round(image, e->topic_id);
}

static bool reaches_beyond(const struct image *image, log_offset id, partition_id index, log_offset offset)
{
    struct removed_ranges ranges = removal_of_partition(image, id, index).ranges;
    return removed_ranges_end(&ranges) > offset;
}

void removal_note_cut(struct record_list *records, const struct image *image, log_offset id,
                      partition_id index, log_offset offset, leader_epoch epoch)
{
    char key[KEY_BYTES];
    if (reaches_beyond(image, id, index, offset) && removal_cut_epoch(image, id, index) < 0)
        event_set_detail(records, id, key_of("cut", index, key),
                         slice_str(arena_printf(records->arena, "%lld %d", (long long)offset, epoch)));
}

// A range that was open at the cut may have ended below it.
leader_epoch removal_cut_epoch(const struct image *image, log_offset id, partition_id index)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, id, key_of("cut", index, key));
    if (text.len == 0 || !reaches_beyond(image, id, index, private_state_take_number(&text)))
        return -1;
    return (leader_epoch)private_state_take_number(&text);
}

struct former_retention removal_former_retention(const struct image *image, log_offset id)
{
    struct slice text = event_detail(image, id, SLICE_LIT("former"));
    int64_t ms = private_state_take_number(&text), bytes = private_state_take_number(&text);
    return (struct former_retention){ms > 0 ? ms : INT64_MAX, bytes > 0 ? bytes : INT64_MAX,
                                     private_state_take_number(&text) > 0};
}

bool removal_keeps(const struct image *image, const struct event *e)
{
    return e->type == EVENT_RECORDS_REMOVED && (e->state == EVENT_KEPT || removal_attempt(image, e) >= 0);
}

struct slice removal_config(const struct image *image, const struct event *e, const char *when,
                            const char *key)
{
    char text[KEY_BYTES];
    (void)snprintf(text, sizeof text, "%s %s", when, key);
    return event_detail(image, e->id, slice_str(text));
}

static bool is_topic_as_left(const struct image *image, const struct event *e)
{
    for (int i = 0; i < RETENTION_KEYS; i++)
        if (!slice_equal(
                removal_config(image, e, "after", retention_keys[i]),
                image_config_value(image, CONFIG_RESOURCE_TOPIC, e->subject, slice_str(retention_keys[i]))))
            return false;
    const struct image_topic *t = image_topic(image, e->topic_id);
    return t && !undo_obstacle(undo_facts_by_configs(image, t));
}

const struct event *removals_in_force(const struct removals *r)
{
    for (int32_t i = r->count - 1; i >= 0; i--) {
        const struct event *e = &r->events[i];
        if (e->state == EVENT_KEPT && !removal_is_trim(r->image, e) && is_topic_as_left(r->image, e) &&
            slice_is_null(event_detail(r->image, e->id, REMOVAL_CONTINUED_KEY)))
            return e;
    }
    return NULL;
}

const struct event *removals_to_join(const struct removals *r, struct slice principal, time_ms now,
                                     int64_t undo_ms)
{
    for (int32_t i = r->count - 1; i >= 0; i--) {
        const struct event *e = &r->events[i];
        if (!slice_equal(e->by, principal) || !removal_is_trim(r->image, e))
            continue;
        bool is_recent = e->state == EVENT_KEPT && now - e->time <= undo_ms / 2;
        bool omits_share_groups = positions_lack_share_groups(r->image, e->id);
        return is_recent && !omits_share_groups && removal_is_of_present_round(r->image, e) ? e : NULL;
    }
    return NULL;
}

struct partition_removal removal_of_partition(const struct image *image, log_offset id, partition_id index)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, id, key_of("range", index, key));
    struct partition_removal p = {.trims = text.len > 0 ? private_state_take_number(&text) : 0};
    while (text.len > 0) {
        log_offset from = private_state_take_number(&text), to = private_state_take_number(&text);
        removed_ranges_add(&p.ranges, from, to < 0 ? RANGE_OPEN : to);
    }
    return p;
}

void removal_store_partition(struct record_list *records, log_offset id, partition_id index,
                             const struct partition_removal *p)
{
    char key[KEY_BYTES];
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld", (long long)p->trims);
    for (const struct removed_range *r = p->ranges.items; r < p->ranges.items + p->ranges.count; r++) {
        if (r->to == RANGE_OPEN)
            strbuf_printf(&text, " %lld open", (long long)r->from);
        else
            strbuf_printf(&text, " %lld %lld", (long long)r->from, (long long)r->to);
    }
    event_set_detail(records, id, key_of("range", index, key), strbuf_slice(&text));
    strbuf_fini(&text);
}

// The topic may have grown since the event began.
int32_t removal_partition_count(const struct image *image, const struct event *e)
{
    const struct image_topic *t = image_topic(image, e->topic_id);
    struct slice shape = event_detail(image, e->id, SLICE_LIT("shape"));
    int64_t count = t ? topic_partition_count(t) : private_state_take_number(&shape);
    int32_t details_count = 0;
    const struct image_config_entry *details = t ? NULL : event_details(image, e->id, &details_count);
    for (int32_t i = 0; i < details_count; i++) {
        struct slice key = details[i].key;
        int64_t index =
            private_state_take_prefix(&key, SLICE_LIT("range ")) ? private_state_take_number(&key) : -1;
        count = index >= count ? index + 1 : count;
    }
    return count < UNDO_PARTITIONS_MAX ? (int32_t)count : UNDO_PARTITIONS_MAX;
}

bool removal_is_evicted(const struct image *image, log_offset id, broker_id broker)
{
    char key[KEY_BYTES];
    return !slice_is_null(event_detail(image, id, key_of("evicted", broker, key)));
}

void removal_mark_evicted(struct record_list *records, log_offset id, broker_id broker)
{
    char key[KEY_BYTES];
    event_set_detail(records, id, key_of("evicted", broker, key), SLICE_LIT("yes"));
}

// ---- the undo

log_offset removal_last_attempt(const struct image *image, log_offset id)
{
    struct slice text = event_detail(image, id, SLICE_LIT("undo"));
    return private_state_take_number(&text);
}

bool removal_has_more(const struct image *image, log_offset id)
{
    struct slice text = event_detail(image, id, REMOVAL_MORE_KEY);
    return text.len > 0 && private_state_take_number(&text) == removal_last_attempt(image, id);
}

log_offset removal_attempt(const struct image *image, const struct event *e)
{
    bool waits = e->state == EVENT_UNDOING && uuid_is_zero(event_new_topic(image, e->id));
    return waits ? removal_last_attempt(image, e->id) : -1;
}

void rebuilt_offer_parse(struct slice text, struct rebuilt_offer *out)
{
    out->first = private_state_take_number(&text);
    out->reach = private_state_take_number(&text);
    out->end = private_state_take_number(&text);
    int64_t epoch = private_state_take_number(&text);
    out->last_epoch = epoch > 0 && epoch < INT32_MAX ? (leader_epoch)epoch : 0;
    out->digest = private_state_take_number(&text);
    out->runs = (struct removed_ranges){0};
    if (text.len == 0)
        removed_ranges_add(&out->runs, out->first, out->reach);
    while (text.len > 0) {
        log_offset from = private_state_take_number(&text);
        removed_ranges_add(&out->runs, from, private_state_take_number(&text));
    }
}

const char *rebuilt_offer_format(const struct rebuilt_offer *s, struct arena *arena)
{
    const char *text = arena_printf(arena, "%lld %lld %lld %d %lld", (long long)s->first, (long long)s->reach,
                                    (long long)s->end, s->last_epoch, (long long)s->digest);
    for (const struct removed_range *r = s->runs.items; r < s->runs.items + s->runs.count; r++)
        text = arena_printf(arena, "%s %lld %lld", text, (long long)r->from, (long long)r->to);
    return text;
}

bool rebuilt_offer_find(const struct image *image, log_offset id, partition_id index, log_offset attempt,
                        struct rebuilt_offer *out)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, id, key_of("seed", index, key));
    if (text.len == 0 || private_state_take_number(&text) != attempt)
        return false;
    out->broker = (broker_id)private_state_take_number(&text);
    out->epoch = private_state_take_number(&text);
    rebuilt_offer_parse(text, out);
    return true;
}

void rebuilt_offer_store(struct record_list *records, log_offset id, partition_id index, log_offset attempt,
                         const struct rebuilt_offer *s)
{
    char key[KEY_BYTES];
    const char *by =
        arena_printf(records->arena, "%lld %d %lld", (long long)attempt, s->broker, (long long)s->epoch);
    const char *value = arena_printf(records->arena, "%s %s", by, rebuilt_offer_format(s, records->arena));
    event_set_detail(records, id, key_of("seed", index, key), slice_str(value));
    event_set_detail(records, id, key_of("twins", index, key), SLICE_NULL);
}

static struct slice twins_of(const struct image *image, log_offset id, partition_id index, log_offset attempt)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, id, key_of("twins", index, key));
    return private_state_take_number(&text) == attempt ? text : SLICE_LIT("");
}

void rebuilt_offer_store_twin(struct record_list *records, const struct image *image, log_offset id,
                              partition_id index, log_offset attempt, const struct rebuilt_offer *twin)
{
    char key[KEY_BYTES];
    struct slice others = twins_of(image, id, index, attempt);
    const char *value = arena_printf(records->arena, "%lld %d %lld%s%.*s", (long long)attempt, twin->broker,
                                     (long long)twin->epoch, others.len > 0 ? " " : "", SLICE_ARG(others));
    if (others.len < TWINS_BYTES_MAX)
        event_set_detail(records, id, key_of("twins", index, key), slice_str(value));
}

struct broker_list rebuilt_offer_holders(const struct image *image, log_offset id, partition_id index,
                                         log_offset attempt, struct arena *arena)
{
    struct slice twins = twins_of(image, id, index, attempt);
    struct broker_list holders = broker_list_create(arena, 1 + (int32_t)twins.len);
    struct rebuilt_offer s;
    for (bool has_next = rebuilt_offer_find(image, id, index, attempt, &s); has_next;) {
        const struct image_broker *b = image_broker(image, s.broker);
        if (image_broker_active(b) && b->epoch == s.epoch && !broker_list_has(holders, s.broker))
            holders.ids[holders.count++] = s.broker;
        has_next = twins.len > 0;
        s.broker = (broker_id)private_state_take_number(&twins);
        s.epoch = private_state_take_number(&twins);
    }
    return holders;
}

bool rebuilt_offer_is_whole(const struct rebuilt_offer *s, const struct removed_ranges *ranges)
{
    return s->first <= removed_ranges_next(ranges, 0) && s->reach >= removed_ranges_end(ranges);
}

log_offset rebuilt_offer_position(const struct image *image, log_offset id, partition_id index,
                                  log_offset position)
{
    struct rebuilt_offer s;
    if (!rebuilt_offer_find(image, id, index, removal_last_attempt(image, id), &s))
        return 0;
    if (position >= removed_ranges_end(&s.runs) || position > s.end)
        return s.end;
    return position > s.first ? position : s.first;
}

bool removal_answer_find(const struct image *image, log_offset id, broker_id broker, log_offset attempt,
                         enum rebuild_obstacle *out)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, id, key_of("answered", broker, key));
    if (text.len == 0 || private_state_take_number(&text) != attempt)
        return false;
    int64_t obstacle = private_state_take_number(&text);
    *out = obstacle >= 0 && obstacle < OBSTACLES ? (enum rebuild_obstacle)obstacle : OBSTACLE_DISK;
    return true;
}

void removal_answer_store(struct record_list *records, log_offset id, broker_id broker, log_offset attempt,
                          enum rebuild_obstacle obstacle)
{
    char key[KEY_BYTES];
    event_set_detail(records, id, key_of("answered", broker, key),
                     slice_str(arena_printf(records->arena, "%lld %d", (long long)attempt, obstacle)));
}
