// SPDX-License-Identifier: Apache-2.0
// Names, reads, writes, lists and sweeps the sections of the private state, by the table in private_list.h.
#include "core/metadata/private_state.h"

#include <stdlib.h>

#include "core/base/assert.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/metadata/image_priv.h"

static const struct {
    const char *prefix;
    enum private_owner owner;
    enum { KEPT, SWEPT } end;
} kinds[PRIVATE_KINDS] = {
#define PRIVATE(kind, prefix, owner, end, ...) {prefix, OWNER_##owner, end},
#include "core/metadata/private_list.h"
#undef PRIVATE
};

// ---- names

static struct slice print_name(struct private_section s, struct strbuf *text)
{
    enum private_owner owner = kinds[s.kind].owner;
    if (owner == OWNER_CLUSTER)
        return slice_str(kinds[s.kind].prefix);
    strbuf_add_str(text, kinds[s.kind].prefix);
    if (owner == OWNER_NAME) {
        strbuf_add_slice(text, s.name);
    } else if (owner == OWNER_NUMBER) {
        strbuf_printf(text, "%d", s.index);
    } else {
        char id[UUID_TEXT_BYTES];
        uuid_format(s.topic, id);
        strbuf_add_str(text, id);
        if (owner != OWNER_TOPIC && (owner != OWNER_TOPIC_OR_PARTITION || s.index >= 0))
            strbuf_printf(text, "/%d", s.index);
    }
    return strbuf_slice(text);
}

struct slice private_section_name(struct private_section s, struct arena *arena)
{
    struct strbuf text = {0};
    struct slice name = arena_dup_slice(arena, print_name(s, &text));
    strbuf_fini(&text);
    return name;
}

static bool parse_index(struct slice text, partition_id *out)
{
    int64_t number = -1;
    bool valid = config_read_long(text, &number) && number >= 0 && number <= INT32_MAX;
    *out = (partition_id)number;
    return valid;
}

bool private_section_parse(enum private_kind kind, int8_t type, struct slice name,
                           struct private_section *out)
{
    enum { ID_BYTES = UUID_TEXT_BYTES - 1 };
    enum private_owner owner = kinds[kind].owner;
    *out = (struct private_section){.kind = kind, .index = -1};
    if (type != PRIVATE_STATE_RESOURCE || !private_state_take_prefix(&name, slice_str(kinds[kind].prefix)))
        return false;
    if (owner == OWNER_CLUSTER)
        return name.len == 0;
    if (owner == OWNER_NUMBER)
        return parse_index(name, &out->index);
    if (owner == OWNER_NAME) {
        out->name = name;
        return true;
    }
    if (name.len < ID_BYTES || !uuid_parse(slice_of(name.data, ID_BYTES), &out->topic))
        return false;
    name = slice_of(name.data + ID_BYTES, name.len - ID_BYTES);
    if (name.len == 0)
        return owner == OWNER_TOPIC || owner == OWNER_TOPIC_OR_PARTITION;
    return owner != OWNER_TOPIC && private_state_take_prefix(&name, SLICE_LIT("/")) &&
           parse_index(name, &out->index);
}

// ---- one section

const struct image_config *private_section_entries(const struct image *img, struct private_section s)
{
    static const struct image_config empty;
    struct strbuf text = {0};
    const struct image_config *found = image_config(img, PRIVATE_STATE_RESOURCE, print_name(s, &text));
    strbuf_fini(&text);
    return found ? found : &empty;
}

struct slice private_section_get(const struct image *img, struct private_section s, struct slice key)
{
    struct strbuf text = {0};
    struct slice value = image_config_value(img, PRIVATE_STATE_RESOURCE, print_name(s, &text), key);
    strbuf_fini(&text);
    return value;
}

void private_section_set(struct record_list *records, struct private_section s, struct slice key,
                         struct slice value)
{
    struct strbuf text = {0};
    config_record_add(records, PRIVATE_STATE_RESOURCE, print_name(s, &text), key, value);
    strbuf_fini(&text);
}

void private_section_clear(struct record_list *records, const struct image *img, struct private_section s)
{
    const struct image_config *found = private_section_entries(img, s);
    for (int32_t i = 0; i < found->entries_count; i++)
        config_record_add(records, found->type, found->name, found->entries[i].key, SLICE_NULL);
}

struct private_section cluster_section(enum private_kind kind)
{
    MUST(kinds[kind].owner == OWNER_CLUSTER);
    return (struct private_section){.kind = kind};
}

const struct image_config *private_state_section(const struct image *img, enum private_kind kind)
{
    return private_section_entries(img, cluster_section(kind));
}

struct slice private_state_get(const struct image *img, enum private_kind kind, struct slice key)
{
    return private_section_get(img, cluster_section(kind), key);
}

void private_state_set(struct record_list *records, enum private_kind kind, struct slice key,
                       struct slice value)
{
    private_section_set(records, cluster_section(kind), key, value);
}

void private_state_clear(struct record_list *records, const struct image *img, enum private_kind kind)
{
    private_section_clear(records, img, cluster_section(kind));
}

// ---- all sections of a kind

bool private_state_next(const struct image *img, enum private_kind kind, struct private_walk *w)
{
    if (!w->at.config)
        pmap_iter_init(&w->configs, &img->configs);
    while ((w->at.config = pmap_iter_next(&w->configs)) != NULL)
        if (private_section_parse(kind, w->at.config->type, w->at.config->name, &w->at.section))
            return true;
    return false;
}

static bool owner_exists(const struct image *img, struct private_section s)
{
    MUST(kinds[s.kind].owner == OWNER_TOPIC || kinds[s.kind].owner == OWNER_PARTITION);
    return s.index < 0 ? image_topic(img, s.topic) != NULL : image_partition(img, s.topic, s.index) != NULL;
}

static int by_name_and_index(const void *left, const void *right)
{
    const struct private_section *a = left, *b = right;
    int order = slice_compare(a->name, b->name);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

struct private_list private_state_list(const struct image *img, enum private_kind kind, struct arena *arena)
{
    size_t room = 0;
    for (struct private_walk w = {0}; private_state_next(img, kind, &w);)
        room++;
    struct private_list list = {.sections = arena_alloc(arena, room * sizeof *list.sections)};
    for (struct private_walk w = {0}; room > 0 && private_state_next(img, kind, &w);) {
        if (!owner_exists(img, w.at.section))
            continue;
        w.at.section.name = topic_name(image_topic(img, w.at.section.topic));
        list.sections[list.count++] = w.at;
        list.entries_count += (size_t)w.at.config->entries_count;
    }
    qsort(list.sections, list.count, sizeof *list.sections, by_name_and_index);
    return list;
}

void private_state_sweep(const struct image *img, struct record_list *records, uint32_t records_max,
                         bool (*has_lapsed)(struct private_section s, struct image_config_entry e,
                                            void *data),
                         void *data)
{
    for (enum private_kind kind = 0; kind < PRIVATE_KINDS; kind++) {
        for (struct private_walk w = {0}; kinds[kind].end == SWEPT && private_state_next(img, kind, &w);) {
            const struct image_config *c = w.at.config;
            bool is_gone = !owner_exists(img, w.at.section);
            for (int32_t i = 0; i < c->entries_count && records->count < records_max; i++)
                if (is_gone || has_lapsed(w.at.section, c->entries[i], data))
                    config_record_add(records, c->type, c->name, c->entries[i].key, SLICE_NULL);
        }
    }
}

// ---- the text of keys and values

struct slice private_state_take_word(struct slice *text)
{
    struct slice word = slice_of(text->data, 0);
    while (word.len < text->len && text->data[word.len] != ' ')
        word.len++;
    size_t taken = word.len < text->len ? word.len + 1 : word.len;
    if (taken > 0)
        *text = slice_of(text->data + taken, text->len - taken);
    return word;
}

int64_t private_state_take_number(struct slice *text)
{
    struct slice word = private_state_take_word(text);
    int64_t number = -1;
    return word.len > 0 && config_read_long(word, &number) ? number : -1;
}

bool private_state_take_prefix(struct slice *text, struct slice prefix)
{
    if (text->len < prefix.len || (prefix.len > 0 && memcmp(text->data, prefix.data, prefix.len) != 0))
        return false;
    *text = slice_of(text->data + prefix.len, text->len - prefix.len);
    return true;
}

void config_record_add(struct record_list *records, int8_t type, struct slice name, struct slice key,
                       struct slice value)
{
    struct kp_config_record *r = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
    r->resource_type = type;
    r->resource_name = arena_dup_slice(records->arena, name);
    r->name = arena_dup_slice(records->arena, key);
    r->value = arena_dup_slice(records->arena, value);
}
