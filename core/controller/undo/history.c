// SPDX-License-Identifier: Apache-2.0
// Stores, finds and lists the history's events.
#include "core/controller/undo/history.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/controller/controller.h"

#define HEAD SLICE_LIT("#")
#define SUBJECT SLICE_LIT("#subject")

static const char *const type_names[EVENT_TYPES] = {"topic_deleted", "records_removed", "offsets_changed"};
static const char *const state_names[EVENT_STATES] = {"kept", "undoing", "undone", "gone"};

static int index_of(const char *const *names, int count, struct slice name)
{
    for (int i = 0; i < count; i++)
        if (slice_equal_str(name, names[i]))
            return i;
    return -1;
}

const char *event_type_name(enum event_type type)
{
    return type_names[type];
}

bool event_type_parse(struct slice name, enum event_type *out)
{
    int index = index_of(type_names, EVENT_TYPES, name);
    if (index >= 0)
        *out = (enum event_type)index;
    return index >= 0;
}

const char *event_state_name(enum event_state state)
{
    return state_names[state];
}

struct id_text {
    char digits[24];
};

static struct private_section section_of(log_offset id, struct id_text *text)
{
    (void)snprintf(text->digits, sizeof text->digits, "%lld", (long long)id);
    return named_section(PRIVATE_EVENT, slice_str(text->digits));
}

bool event_of_resource(int8_t type, struct slice name, log_offset *id)
{
    struct private_section s;
    return private_section_parse(PRIVATE_EVENT, type, name, &s) && config_read_long(s.name, id);
}

void event_store(struct record_list *records, const struct event *e)
{
    char topic[UUID_TEXT_BYTES];
    uuid_format(e->topic_id, topic);
    const char *head = arena_printf(records->arena, "%s %s %lld %s %.*s", type_names[e->type],
                                    state_names[e->state], (long long)e->time, topic, SLICE_ARG(e->by));
    event_set_detail(records, e->id, HEAD, slice_str(head));
    event_set_detail(records, e->id, SUBJECT, e->subject);
}

// The head is the first key, so it goes first.
static void delete_keys(struct record_list *records, const struct image_config *section)
{
    for (int32_t i = 0; i < section->entries_count && records->count < CONTROLLER_RECORDS_MAX; i++)
        config_record_add(records, section->type, section->name, section->entries[i].key, SLICE_NULL);
}

void event_delete(struct record_list *records, const struct image *image, log_offset id)
{
    struct id_text text;
    delete_keys(records, private_section_entries(image, section_of(id, &text)));
}

void events_delete_remains(struct record_list *records, const struct image *image)
{
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_EVENT, &w);)
        if (w.at.config->entries_count > 0 && !slice_equal(w.at.config->entries[0].key, HEAD))
            delete_keys(records, w.at.config);
}

// The head and the subject are the first two keys.
static bool has_head(const struct image_config *section)
{
    return section->entries_count >= 2 && slice_equal(section->entries[0].key, HEAD) &&
           slice_equal(section->entries[1].key, SUBJECT);
}

static bool parse_event(const struct image_config *section, log_offset id, struct event *out)
{
    *out = (struct event){.id = id};
    if (!has_head(section))
        return false;
    struct slice head = section->entries[0].value;
    out->subject = section->entries[1].value;
    if (!event_type_parse(private_state_take_word(&head), &out->type))
        return false;
    int state = index_of(state_names, EVENT_STATES, private_state_take_word(&head));
    out->time = private_state_take_number(&head);
    if (state < 0 || !uuid_parse(private_state_take_word(&head), &out->topic_id))
        return false;
    out->state = (enum event_state)state;
    out->by = head;
    return true;
}

bool event_find(const struct image *image, log_offset id, struct event *out)
{
    struct id_text text;
    return parse_event(private_section_entries(image, section_of(id, &text)), id, out);
}

static int by_id(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

struct event *events_about(const struct image *image, struct slice subject, struct arena *arena,
                           int32_t *count)
{
    struct strbuf found = {0};
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_EVENT, &w);) {
        if (!has_head(w.at.config) ||
            (!slice_is_null(subject) && !slice_equal(w.at.config->entries[1].value, subject)))
            continue;
        struct event e;
        log_offset id;
        if (config_read_long(w.at.section.name, &id) && parse_event(w.at.config, id, &e))
            strbuf_add(&found, &e, sizeof e);
    }
    struct event *events = arena_alloc(arena, found.len + sizeof *events);
    *count = (int32_t)(found.len / sizeof *events);
    if (found.len > 0)
        memcpy(events, found.data, found.len);
    strbuf_fini(&found);
    qsort(events, (size_t)*count, sizeof *events, by_id);
    return events;
}

struct event *events_list(const struct image *image, struct arena *arena, int32_t *count)
{
    return events_about(image, SLICE_NULL, arena, count);
}

size_t events_detail_bytes(const struct image *image, enum event_type type, struct slice prefix)
{
    size_t bytes = 0;
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_EVENT, &w);) {
        const struct image_config *section = w.at.config;
        struct slice head = has_head(section) ? section->entries[0].value : SLICE_LIT("");
        if (!private_state_take_prefix(&head, slice_str(type_names[type])))
            continue;
        for (int32_t i = 0; i < section->entries_count; i++) {
            struct slice key = section->entries[i].key;
            bytes += private_state_take_prefix(&key, prefix) ? section->entries[i].value.len : 0;
        }
    }
    return bytes;
}

void event_set_detail(struct record_list *records, log_offset id, struct slice key, struct slice value)
{
    struct id_text text;
    private_section_set(records, section_of(id, &text), key, value);
}

struct slice event_detail(const struct image *image, log_offset id, struct slice key)
{
    struct id_text text;
    return private_section_get(image, section_of(id, &text), key);
}

const struct image_config_entry *event_details(const struct image *image, log_offset id, int32_t *count)
{
    struct id_text text;
    const struct image_config *all = private_section_entries(image, section_of(id, &text));
    int32_t first = 0;
    while (first < all->entries_count && slice_compare(all->entries[first].key, SUBJECT) <= 0)
        first++;
    *count = all->entries_count - first;
    return *count > 0 ? all->entries + first : NULL;
}
