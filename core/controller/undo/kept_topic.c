// SPDX-License-Identifier: Apache-2.0
// Stores and reads the holders and keepers of an event, and the origin of a topic.
#include "core/controller/undo/kept_topic.h"

#include <stdio.h>

#include "core/base/hmap.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/controller/undo/removal.h"
#include "core/metadata/fence_reason.h"

#define KEY_BYTES 32
#define VALUE_BYTES_MAX 32767
#define ORIGIN_KEY SLICE_LIT("origin")
#define STOPPED "stopped"

static struct slice key_of(const char *word, int32_t number, char out[KEY_BYTES])
{
    (void)snprintf(out, KEY_BYTES, "%s %d", word, number);
    return slice_str(out);
}

// ---- keepers ----------------------------------------------------------------------------------------------
bool keeper_find(const struct image *image, log_offset event, broker_id id, struct keeper *out)
{
    char key[KEY_BYTES];
    struct slice text = event_detail(image, event, key_of("keeper", id, key));
    if (slice_is_null(text))
        return false;
    out->epoch = private_state_take_number(&text);
    out->was_stopped = slice_equal_str(text, STOPPED);
    return true;
}

static bool is_keeper(const struct image *image, log_offset event, broker_id id)
{
    struct keeper keeper;
    return keeper_find(image, event, id, &keeper);
}

void keeper_delete(struct record_list *records, log_offset event, broker_id id)
{
    char key[KEY_BYTES];
    event_set_detail(records, event, key_of("keeper", id, key), SLICE_NULL);
}

static void store_keeper(struct record_list *records, const struct image *image, log_offset event,
                         broker_id id)
{
    char key[KEY_BYTES];
    const struct image_broker *b = image_broker(image, id);
    const char *value = arena_printf(records->arena, "%lld%s", b ? (long long)b->epoch : -1,
                                     b && b->fence_reason == FENCE_SHUTDOWN ? " " STOPPED : "");
    event_set_detail(records, event, key_of("keeper", id, key), slice_str(value));
}

// ---- partitions -------------------------------------------------------------------------------------------
static void format_list(struct strbuf *text, struct broker_list list)
{
    for (int32_t i = 0; i < list.count; i++)
        strbuf_printf(text, "%s%d", i > 0 ? "," : "", list.ids[i]);
}

bool kept_partitions_store(struct record_list *records, const struct image *image, log_offset event,
                           const struct kept_partition *partitions, int32_t count)
{
    char key[KEY_BYTES];
    struct strbuf text;
    struct hmap holders;
    strbuf_init(&text);
    hmap_init(&holders, HMAP_U64);
    bool fits = true;
    for (int32_t i = 0; i < count && fits; i++) {
        const struct kept_partition *p = &partitions[i];
        strbuf_add_str(&text, text.len > 0 ? " " : "");
        format_list(&text, p->replicas);
        strbuf_add_char(&text, '/');
        format_list(&text, p->holders);
        for (int32_t k = 0; k < p->holders.count; k++)
            if (!hmap_put_u64(&holders, (uint32_t)p->holders.ids[k], records) &&
                !is_keeper(image, event, p->holders.ids[k]))
                store_keeper(records, image, event, p->holders.ids[k]);
        fits = text.len <= VALUE_BYTES_MAX;
        if (fits && (i + 1 == count || (i + 1) % KEPT_PARTITIONS_OF_DETAIL == 0)) {
            event_set_detail(records, event, key_of("partitions", i / KEPT_PARTITIONS_OF_DETAIL, key),
                             strbuf_slice(&text));
            strbuf_clear(&text);
        }
    }
    hmap_fini(&holders);
    strbuf_fini(&text);
    return fits;
}

// Takes what precedes the first `separator` off a text, and the separator too.
static struct slice take_until(struct slice *text, char separator)
{
    const uint8_t *found = text->len > 0 ? memchr(text->data, separator, text->len) : NULL;
    struct slice part = slice_of(text->data, found ? (size_t)(found - text->data) : text->len);
    *text = found ? slice_of(found + 1, text->len - part.len - 1) : SLICE_LIT("");
    return part;
}

static bool take_broker(struct slice *list, broker_id *out)
{
    int64_t id = -1;
    bool valid = list->len > 0 && config_read_long(take_until(list, ','), &id) && id >= 0 && id <= INT32_MAX;
    *out = (broker_id)id;
    return valid;
}

static struct kept_partition parse_partition(const struct image *image, log_offset event, struct slice word,
                                             struct arena *arena)
{
    struct kept_partition p = {broker_list_create(arena, (int32_t)word.len / 2),
                               broker_list_create(arena, (int32_t)word.len / 2)};
    struct slice replicas = take_until(&word, '/');
    broker_id id;
    while (take_broker(&replicas, &id))
        p.replicas.ids[p.replicas.count++] = id;
    while (take_broker(&word, &id))
        if (broker_list_has(p.replicas, id) && is_keeper(image, event, id))
            p.holders.ids[p.holders.count++] = id;
    return p;
}

static struct slice partitions_detail(const struct image *image, log_offset event, int32_t number)
{
    char key[KEY_BYTES];
    return event_detail(image, event, key_of("partitions", number, key));
}

struct kept_partition *kept_partitions_read(const struct image *image, log_offset event, struct arena *arena,
                                            int32_t *count)
{
    int32_t details = 0;
    while (!slice_is_null(partitions_detail(image, event, details)))
        details++;
    struct kept_partition *all =
        arena_alloc(arena, ((size_t)details * KEPT_PARTITIONS_OF_DETAIL + 1) * sizeof *all);
    *count = 0;
    for (int32_t n = 0; n < details; n++) {
        struct slice text = partitions_detail(image, event, n);
        for (int i = 0; i < KEPT_PARTITIONS_OF_DETAIL && text.len > 0; i++)
            all[(*count)++] = parse_partition(image, event, take_until(&text, ' '), arena);
    }
    return all;
}

bool kept_partition_is_held_by(const struct image *image, log_offset event, partition_id index, broker_id id)
{
    struct slice text = partitions_detail(image, event, index / KEPT_PARTITIONS_OF_DETAIL);
    for (int32_t i = 0; i < index % KEPT_PARTITIONS_OF_DETAIL; i++)
        (void)take_until(&text, ' ');
    struct slice holders = take_until(&text, ' ');
    (void)take_until(&holders, '/');
    for (broker_id holder; take_broker(&holders, &holder);)
        if (holder == id)
            return is_keeper(image, event, id);
    return false;
}

bool event_needs_keepers(const struct image *image, const struct event *e)
{
    return e->state != EVENT_GONE || !uuid_is_zero(event_new_topic(image, e->id));
}

bool event_covers(const struct image *image, const struct event *e, partition_id index, broker_id id)
{
    return (e->type == EVENT_RECORDS_REMOVED && (e->state == EVENT_KEPT || e->state == EVENT_UNDOING)) ||
           (event_needs_keepers(image, e) && kept_partition_is_held_by(image, e->id, index, id));
}

// ---- worth ------------------------------------------------------------------------------------------------

struct kept_worth kept_worth_parse(struct slice text)
{
    int64_t bytes = private_state_take_number(&text), life_ms = private_state_take_number(&text);
    return (struct kept_worth){bytes < 0 ? INT64_MAX : bytes, life_ms < 0 ? INT64_MAX : life_ms};
}

void kept_worth_store(struct record_list *records, log_offset event, broker_id id, struct kept_worth worth)
{
    char key[KEY_BYTES];
    const char *value =
        arena_printf(records->arena, "%lld %lld", (long long)worth.bytes, (long long)worth.life_ms);
    event_set_detail(records, event, key_of("worth", id, key), slice_str(value));
}

static struct slice worth_detail(const struct image *image, log_offset event, broker_id id)
{
    char key[KEY_BYTES];
    return event_detail(image, event, key_of("worth", id, key));
}

bool kept_worth_is_told(const struct image *image, log_offset event, broker_id id)
{
    return !slice_is_null(worth_detail(image, event, id));
}

bool kept_worth_find(const struct image *image, log_offset event, struct arena *arena, struct kept_worth *out)
{
    int32_t count = 0;
    const struct kept_partition *all = kept_partitions_read(image, event, arena, &count);
    *out = (struct kept_worth){0};
    for (const struct kept_partition *p = all; p < all + count; p++) {
        struct slice told = p->holders.count > 0 ? SLICE_NULL : SLICE_LIT("0 0");
        for (int32_t i = 0; i < p->holders.count && slice_is_null(told); i++)
            told = worth_detail(image, event, p->holders.ids[i]);
        if (slice_is_null(told))
            return false;
        struct kept_worth own = kept_worth_parse(told);
        out->bytes = own.bytes > out->bytes ? own.bytes : out->bytes;
        out->life_ms = own.life_ms > out->life_ms ? own.life_ms : out->life_ms;
    }
    return true;
}

void kept_topic_forget(struct record_list *records, const struct image *image, log_offset event)
{
    int32_t count = 0;
    const struct image_config_entry *details = event_details(image, event, &count);
    for (int32_t i = 0; i < count; i++) {
        struct slice key = details[i].key, word = private_state_take_word(&key);
        if (slice_equal_str(word, "partitions") || slice_equal_str(word, "keeper") ||
            slice_equal(word, KEPT_NEW_KEY) || slice_equal(word, KEPT_GONE_KEY))
            event_set_detail(records, event, details[i].key, SLICE_NULL);
    }
}

// ---- the new topic ----------------------------------------------------------------------------------------
struct uuid event_new_topic(const struct image *image, log_offset event)
{
    struct slice text = event_detail(image, event, KEPT_NEW_KEY);
    struct uuid id = UUID_ZERO;
    if (!slice_is_null(text))
        (void)uuid_parse(private_state_take_word(&text), &id);
    return id;
}

struct uuid topic_last_id(const struct image *image, const struct event *events, int32_t count,
                          struct uuid topic)
{
    for (const struct event *e = events; e < events + count; e++) {
        if (e->type != EVENT_TOPIC_DELETED || e->state == EVENT_KEPT || !uuid_equal(e->topic_id, topic))
            continue;
        struct uuid next = event_new_topic(image, e->id);
        topic = uuid_is_zero(next) ? topic : next;
    }
    return topic;
}

struct uuid event_last_topic_id(const struct image *image, const struct event *e, struct arena *arena)
{
    if (image_topic(image, e->topic_id))
        return e->topic_id;
    int32_t count = 0;
    const struct event *events = events_list(image, arena, &count);
    return topic_last_id(image, events, count, e->topic_id);
}

void topic_origin_store(struct record_list *records, struct uuid topic, struct topic_origin origin)
{
    const char *value = arena_printf(records->arena, "%lld %d", (long long)origin.event, origin.epoch);
    private_section_set(records, partition_section(PRIVATE_UNDONE, topic, -1), ORIGIN_KEY, slice_str(value));
}

bool topic_origin_find(const struct image *image, struct uuid topic, struct topic_origin *out)
{
    struct slice text = private_section_get(image, partition_section(PRIVATE_UNDONE, topic, -1), ORIGIN_KEY);
    if (slice_is_null(text))
        return false;
    out->event = private_state_take_number(&text);
    out->epoch = (leader_epoch)private_state_take_number(&text);
    return true;
}
