// SPDX-License-Identifier: Apache-2.0
// The text of positions, and their details in an event.
//
// A text is a list of words, each followed by a space. Group ids and metadata are in URL-safe base64.
//
//   g=GROUP                          the group of the positions that follow; at first it is empty
//   t=TOPIC-ID                       their topic
//   PARTITION:OFFSET:EPOCH:METADATA  a position
//   PARTITION                        the group had no offset
#include "core/controller/undo/positions.h"

#include <stdio.h>

#include "core/base/base64.h"
#include "core/base/hash.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/controller/undo/kept_topic.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"

#define TEXT_BYTES_MAX 32000
#define NUMBERS_BYTES_MAX 128 // of a position with its topic, without the two strings
#define PREFIX "group "

_Static_assert(BASE64_ENCODED_BYTES(POSITION_GROUP_BYTES_MAX) +
                       BASE64_ENCODED_BYTES(POSITION_METADATA_BYTES_MAX) + NUMBERS_BYTES_MAX <=
                   TEXT_BYTES_MAX,
               "a text holds any position");

void positions_add(struct positions *list, struct position p)
{
    if (list->count == list->cap) {
        const struct position *old = list->items;
        list->cap = list->cap * 2 + 4;
        list->items = arena_alloc(list->arena, (size_t)list->cap * sizeof *old);
        if (old)
            memcpy(list->items, old, (size_t)list->count * sizeof *old);
    }
    list->items[list->count++] = p;
}

// ---- texts

static const char *to_base64(struct slice bytes, struct arena *arena)
{
    if (bytes.len == 0)
        return "";
    char *text = arena_alloc(arena, BASE64_ENCODED_BYTES(bytes.len));
    base64_encode(BASE64_URL, bytes, text);
    return text;
}

static bool from_base64(struct slice text, struct arena *arena, struct slice *out)
{
    *out = SLICE_LIT("");
    if (text.len == 0)
        return true;
    uint8_t *bytes = arena_alloc(arena, BASE64_DECODED_BYTES(text.len));
    out->data = bytes;
    return base64_decode(BASE64_URL, text, bytes, &out->len);
}

// `last` is the position before it in this text, or NULL.
static void add_position(struct strbuf *text, const struct position *last, const struct position *p,
                         struct arena *arena)
{
    if (!last || slice_compare(last->group, p->group) != 0)
        strbuf_printf(text, "g=%s ", to_base64(p->group, arena));
    if (!last || !uuid_equal(last->topic, p->topic)) {
        char topic[UUID_TEXT_BYTES];
        uuid_format(p->topic, topic);
        strbuf_printf(text, "t=%s ", topic);
    }
    if (p->exists)
        strbuf_printf(text, "%d:%lld:%d:%s ", p->partition, (long long)p->offset, p->epoch,
                      p->metadata.len > POSITION_METADATA_BYTES_MAX ? "" : to_base64(p->metadata, arena));
    else
        strbuf_printf(text, "%d ", p->partition);
}

// Fills a text with the positions from number `first` on, and returns where it has stopped.
static int32_t fill_text(struct strbuf *text, const struct positions *list, int32_t first, bool *is_whole)
{
    const struct position *last = NULL;
    for (int32_t i = first; i < list->count; i++) {
        size_t before = text->len;
        if (list->items[i].group.len > POSITION_GROUP_BYTES_MAX) {
            *is_whole = false;
            continue;
        }
        add_position(text, last, &list->items[i], list->arena);
        last = &list->items[i];
        if (text->len > TEXT_BYTES_MAX) {
            text->len = before;
            return i;
        }
    }
    return list->count;
}

bool positions_encode(const struct positions *list, size_t bytes_max, struct slice **texts, int32_t *count)
{
    struct strbuf text = {0};
    bool is_whole = true;
    // Two texts in a row are longer than TEXT_BYTES_MAX.
    *texts = arena_alloc(list->arena, (bytes_max / TEXT_BYTES_MAX + 1) * 2 * sizeof **texts);
    *count = 0;
    for (int32_t next = 0; next < list->count; strbuf_clear(&text)) {
        next = fill_text(&text, list, next, &is_whole);
        if (text.len > bytes_max) {
            is_whole = false;
            break;
        }
        bytes_max -= text.len;
        if (text.len > 0)
            (*texts)[(*count)++] = arena_dup_slice(list->arena, strbuf_slice(&text));
    }
    strbuf_fini(&text);
    return is_whole;
}

static bool take_field(struct slice *word, int64_t min, int64_t max, int64_t *out)
{
    const uint8_t *colon = word->len > 0 ? memchr(word->data, ':', word->len) : NULL;
    struct slice field = slice_of(word->data, colon ? (size_t)(colon - word->data) : word->len);
    size_t taken = field.len + (colon != NULL);
    *word = slice_of(word->data + taken, word->len - taken);
    return field.len > 0 && config_read_long(field, out) && *out >= min && *out <= max;
}

static bool parse_position(struct slice word, struct arena *arena, struct position *p)
{
    int64_t partition = 0, epoch = -1;
    if (!take_field(&word, 0, INT32_MAX, &partition))
        return false;
    p->partition = (partition_id)partition;
    p->exists = word.len > 0;
    p->offset = -1;
    if (p->exists && (!take_field(&word, INT64_MIN, INT64_MAX, &p->offset) ||
                      !take_field(&word, INT32_MIN, INT32_MAX, &epoch)))
        return false;
    p->epoch = (leader_epoch)epoch;
    return from_base64(word, arena, &p->metadata);
}

bool positions_decode(struct positions *list, struct slice text)
{
    struct position p = {.group = SLICE_LIT("")};
    bool is_valid = true;
    while (is_valid && text.len > 0) {
        struct slice word = private_state_take_word(&text);
        if (private_state_take_prefix(&word, SLICE_LIT("g=")))
            is_valid = from_base64(word, list->arena, &p.group);
        else if (private_state_take_prefix(&word, SLICE_LIT("t=")))
            is_valid = uuid_parse(word, &p.topic);
        else if (parse_position(word, list->arena, &p))
            positions_add(list, p);
        else
            is_valid = false;
    }
    return is_valid;
}

// ---- stored positions

struct key {
    char text[40];
};

static struct slice text_key(partition_id shard, int32_t number, struct key *key)
{
    (void)snprintf(key->text, sizeof key->text, PREFIX "%d %d", shard, number);
    return slice_str(key->text);
}

static struct slice text_at(const struct image *image, log_offset id, partition_id shard, int32_t number)
{
    struct key key;
    return event_detail(image, id, text_key(shard, number, &key));
}

struct slice positions_text(const struct image *image, log_offset id, partition_id shard, int32_t number)
{
    return text_at(image, id, shard, number);
}

void positions_set_text(struct record_list *records, log_offset id, partition_id shard, int32_t number,
                        struct slice text)
{
    struct key key;
    event_set_detail(records, id, text_key(shard, number, &key), text);
}

void positions_store(struct record_list *records, const struct image *image, log_offset id,
                     partition_id shard, const struct slice *texts, int32_t count)
{
    struct key key;
    int32_t stored = 0;
    while (!slice_is_null(text_at(image, id, shard, stored)))
        stored++;
    for (int32_t i = 0; i < count; i++)
        event_set_detail(records, id, text_key(shard, stored + i, &key), texts[i]);
}

bool positions_are_stored(const struct image *image, log_offset id, partition_id shard)
{
    return !slice_is_null(text_at(image, id, shard, 0));
}

void positions_read(struct positions *list, const struct image *image, log_offset id, partition_id shard)
{
    struct slice text;
    for (int32_t i = 0; !slice_is_null(text = text_at(image, id, shard, i)); i++)
        (void)positions_decode(list, text); // the controller has checked it
}

bool positions_have_group(const struct image *image, log_offset id, partition_id shard, struct slice group,
                          struct arena *arena)
{
    struct slice word = slice_str(arena_printf(arena, "g=%s ", to_base64(group, arena))), text;
    for (int32_t i = 0; !slice_is_null(text = text_at(image, id, shard, i)); i++)
        if (memmem(text.data, text.len, word.data, word.len))
            return true;
    return false;
}

size_t positions_stored_bytes(const struct image *image, log_offset id)
{
    int32_t count = 0;
    const struct image_config_entry *details = event_details(image, id, &count);
    size_t bytes = 0;
    for (int32_t i = 0; i < count; i++) {
        struct slice key = details[i].key;
        bytes += private_state_take_prefix(&key, SLICE_LIT(PREFIX)) ? details[i].value.len : 0;
    }
    return bytes;
}

size_t positions_bytes_of_type(const struct image *image, enum event_type type)
{
    return events_detail_bytes(image, type, SLICE_LIT(PREFIX));
}

void positions_mark_lost(struct record_list *records, log_offset id)
{
    event_set_detail(records, id, SLICE_LIT(PREFIX "lost"), SLICE_LIT("true"));
}

bool positions_are_lost(const struct image *image, log_offset id)
{
    return !slice_is_null(event_detail(image, id, SLICE_LIT(PREFIX "lost")));
}

static struct slice pending_key(partition_id shard, struct key *key)
{
    (void)snprintf(key->text, sizeof key->text, PREFIX "%d pending", shard);
    return slice_str(key->text);
}

void positions_mark_pending(struct record_list *records, log_offset id, partition_id shard)
{
    struct key key;
    event_set_detail(records, id, pending_key(shard, &key), SLICE_LIT("true"));
}

// Nothing may wait for a coordinator of Kafka, which does not know the mark.
bool positions_are_pending(const struct image *image, log_offset id, partition_id shard)
{
    struct key key;
    return !slice_is_null(event_detail(image, id, pending_key(shard, &key))) &&
           !positions_are_stored(image, id, shard) && !cluster_runs_kafka(image);
}

bool positions_await_transaction(const struct image *image, log_offset id)
{
    const struct image_topic *t = image_topic_named(image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    for (partition_id shard = 0; t && shard < topic_partition_count(t); shard++)
        if (topic_partition(t, shard)->leader != LEADER_NONE && positions_are_pending(image, id, shard))
            return true;
    return false;
}

// ---- share groups

static const struct image_topic *share_state_topic(const struct image *image)
{
    return image_topic_named(image, SLICE_LIT(TOPIC_SHARE_GROUP_STATE));
}

void positions_include_share_groups(struct record_list *records, const struct image *image,
                                    const struct event *e, time_ms began)
{
    if (!share_state_topic(image))
        return;
    event_set_detail(records, e->id, SLICE_LIT(PREFIX "share"),
                     slice_str(arena_printf(records->arena, "%lld", (long long)began)));
    struct event undo;
    if (positions_find_undo(image, e->topic_id, &undo) && positions_have_share_groups(image, undo.id))
        event_set_detail(records, e->id, SLICE_LIT(PREFIX "after"),
                         slice_str(arena_printf(records->arena, "%lld", (long long)undo.id)));
}

bool positions_find_undo(const struct image *image, struct uuid topic, struct event *out)
{
    struct topic_origin origin;
    return topic_origin_find(image, topic, &origin) && event_find(image, origin.event, out) &&
           out->state == EVENT_UNDOING && uuid_equal(event_new_topic(image, out->id), topic);
}

bool positions_find_earlier(const struct image *image, log_offset id, struct event *out)
{
    struct slice value = event_detail(image, id, SLICE_LIT(PREFIX "after"));
    log_offset earlier = value.len > 0 ? private_state_take_number(&value) : -1;
    return earlier >= 0 && earlier < id && event_find(image, earlier, out);
}

bool positions_may_be_in(const struct image *image, const struct event *e, struct uuid topic)
{
    for (struct event at = *e; !uuid_equal(at.topic_id, topic);)
        if (!positions_find_earlier(image, at.id, &at))
            return false;
    return true;
}

time_ms positions_held_since(const struct image *image, log_offset id)
{
    struct slice value = event_detail(image, id, SLICE_LIT(PREFIX "share"));
    return private_state_take_number(&value);
}

// No shard may wait for a controller of Kafka, which cannot store them.
bool positions_have_share_groups(const struct image *image, log_offset id)
{
    return !slice_is_null(event_detail(image, id, SLICE_LIT(PREFIX "share"))) && !cluster_runs_kafka(image);
}

bool positions_lack_share_groups(const struct image *image, log_offset id)
{
    return share_state_topic(image) && !positions_have_share_groups(image, id);
}

bool positions_await_share_groups(const struct image *image, const struct event *e, partition_id shard)
{
    return (e->state == EVENT_KEPT || e->state == EVENT_UNDOING) &&
           positions_have_share_groups(image, e->id) &&
           !positions_are_stored(image, e->id, positions_of_share_groups(shard)) &&
           !positions_are_restored_by(image, e->id, shard);
}

// ---- the undo of a topic's event

static struct slice restored_key(partition_id shard, struct key *key)
{
    (void)snprintf(key->text, sizeof key->text, PREFIX "%d restored", shard);
    return slice_str(key->text);
}

static bool read_topic(const struct image *image, log_offset id, struct slice key, struct uuid *out)
{
    struct slice value = event_detail(image, id, key);
    return value.len > 0 && uuid_parse(private_state_take_word(&value), out);
}

static int32_t count_shards(const struct image *image)
{
    const struct image_topic *t = image_topic_named(image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    return t ? topic_partition_count(t) : 0;
}

void positions_mark_restored(struct record_list *records, log_offset id, partition_id shard,
                             struct uuid topic)
{
    struct key key;
    char text[UUID_TEXT_BYTES];
    uuid_format(topic, text);
    event_set_detail(records, id, restored_key(shard, &key), slice_str(text));
}

bool positions_are_restored_by(const struct image *image, log_offset id, partition_id shard)
{
    struct key key;
    struct uuid restored;
    return read_topic(image, id, restored_key(shard, &key), &restored) &&
           uuid_equal(event_new_topic(image, id), restored);
}

bool positions_are_restored(const struct image *image, const struct event *e)
{
    if (!image_topic(image, event_new_topic(image, e->id)))
        return true;
    for (partition_id shard = 0, count = count_shards(image); shard < count; shard++)
        if (!positions_are_restored_by(image, e->id, shard))
            return false;
    return true;
}

// Any partition of the share coordinators may be the one that a shard with a leader waits for.
static const char *leaderless_share_state(const struct image *image, const struct event *e,
                                          struct arena *arena)
{
    const struct image_topic *t = positions_have_share_groups(image, e->id) ? share_state_topic(image) : NULL;
    for (partition_id i = 0; t && i < topic_partition_count(t); i++)
        if (topic_partition(t, i)->leader == LEADER_NONE)
            return arena_printf(arena, TOPIC_SHARE_GROUP_STATE "-%d", i);
    return NULL;
}

const char *positions_leaderless_partition(const struct image *image, const struct event *e,
                                           struct arena *arena)
{
    const struct image_topic *shards = image_topic_named(image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    partition_id found = -1;
    if (!shards || !image_topic(image, event_new_topic(image, e->id)))
        return NULL;
    for (partition_id shard = 0; shard < topic_partition_count(shards); shard++) {
        if (positions_are_restored_by(image, e->id, shard))
            continue;
        if (topic_partition(shards, shard)->leader != LEADER_NONE)
            return leaderless_share_state(image, e, arena);
        found = shard;
    }
    return found >= 0 ? arena_printf(arena, TOPIC_CONSUMER_OFFSETS "-%d", found) : NULL;
}

// ---- the event of a group

static const char *const change_names[] = {"reset",   "offsets_deleted", "group_deleted",
                                           "expired", "outlived",        "several"};

struct slice offsets_change_format(struct offsets_change change, struct arena *arena)
{
    return slice_str(arena_printf(arena, "%s %lld %d %lld %lld", change_names[change.kind],
                                  (long long)change.series, change.short_lived, (long long)change.forward,
                                  (long long)change.back));
}

bool offsets_change_parse(struct slice text, struct offsets_change *out)
{
    struct slice name = private_state_take_word(&text);
    out->kind = CHANGE_RESET;
    while (out->kind < CHANGE_SEVERAL && !slice_equal_str(name, change_names[out->kind]))
        out->kind++;
    out->series = private_state_take_number(&text);
    out->short_lived = private_state_take_number(&text) == 1;
    out->forward = private_state_take_number(&text);
    out->back = private_state_take_number(&text);
    return out->series >= 0;
}

bool offsets_change_is_routine(const struct image *image, const struct event *e)
{
    struct offsets_change change;
    return e->type == EVENT_OFFSETS_CHANGED &&
           offsets_change_parse(event_detail(image, e->id, DETAIL_CHANGE), &change) &&
           change.kind == CHANGE_OUTLIVED;
}

partition_id positions_shard_of(const struct image *image, struct slice group)
{
    int32_t count = count_shards(image);
    return count > 0 ? hash_coordinator_partition(group, count) : -1;
}

broker_id positions_coordinator_of(const struct image *image, struct slice group)
{
    const struct image_topic *t = image_topic_named(image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    const struct image_partition *p = t ? topic_partition(t, positions_shard_of(image, group)) : NULL;
    return p ? p->leader : LEADER_NONE;
}

log_offset offsets_undo_attempt(const struct image *image, const struct event *e)
{
    struct slice value = event_detail(image, e->id, SLICE_LIT(DETAIL_ATTEMPT));
    return e->state == EVENT_UNDOING ? private_state_take_number(&value) : -1;
}

const struct image_topic *offsets_undo_topic(const struct image *image, log_offset id, struct uuid topic)
{
    char key[UUID_TEXT_BYTES + sizeof DETAIL_TOPIC] = DETAIL_TOPIC;
    if (image_topic(image, topic))
        return image_topic(image, topic);
    uuid_format(topic, key + strlen(DETAIL_TOPIC));
    return read_topic(image, id, slice_str(key), &topic) ? image_topic(image, topic) : NULL;
}
