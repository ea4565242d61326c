// SPDX-License-Identifier: Apache-2.0
// Reads and writes the rows of copied state as "VERSION VALUE", and skips as "OFFSETS END".
#include "core/metadata/copied.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/metadata/mirrors.h"
#include "core/metadata/record_list.h"

#define SKIPPED SLICE_LIT("skipped")
#define ERA SLICE_LIT("era") // the one that the last cut would begin, and the one that goes on

static const char *const prefixes[COPIED_KINDS] = {"copied/topic/", "copied/group/", "copied/acl/"};

static bool take_prefix(struct slice *text, struct slice prefix)
{
    if (text->len < prefix.len || (prefix.len > 0 && memcmp(text->data, prefix.data, prefix.len) != 0))
        return false;
    *text = slice_of(text->data + prefix.len, text->len - prefix.len);
    return true;
}

// Takes a number and the space behind it; 0 if there is none.
static int64_t take_count(struct slice *text)
{
    struct slice word = slice_of(text->data, 0);
    while (word.len < text->len && text->data[word.len] != ' ')
        word.len++;
    int64_t count;
    if (word.len == 0 || !config_read_long(word, &count) || count < 0)
        return 0;
    (void)take_prefix(text, word);
    (void)take_prefix(text, SLICE_LIT(" "));
    return count;
}

struct slice copied_topic_section(struct slice topic, char out[COPIED_TOPIC_SECTION_BYTES])
{
    (void)snprintf(out, COPIED_TOPIC_SECTION_BYTES, "%s" SLICE_FMT, prefixes[COPIED_TOPIC], SLICE_ARG(topic));
    return slice_str(out);
}

struct walk {
    struct slice cluster;
    void (*visit)(const struct copied_row *row, void *data);
    void *data;
};

static int visit_section(const struct image_config *c, void *data)
{
    const struct walk *w = data;
    struct copied_row row = {.name = c->name};
    if (c->type != MIRROR_RESOURCE)
        return 0;
    while (row.kind < COPIED_KINDS && !take_prefix(&row.name, slice_str(prefixes[row.kind])))
        row.kind++;
    for (int32_t i = 0; row.kind < COPIED_KINDS && i < c->entries_count; i++) {
        row.part = c->entries[i].key;
        if (!take_prefix(&row.part, w->cluster) ||
            (row.part.len > 0 && !take_prefix(&row.part, SLICE_LIT(" "))))
            continue;
        row.value = c->entries[i].value;
        row.version = take_count(&row.value);
        w->visit(&row, w->data);
    }
    return 0;
}

void copied_each(const struct image *image, struct slice cluster,
                 void (*visit)(const struct copied_row *row, void *data), void *data)
{
    (void)image_config_each(image, visit_section, &(struct walk){cluster, visit, data});
}

static struct slice joined(struct arena *arena, struct slice first, const char *between, struct slice second)
{
    struct strbuf text = {0};
    strbuf_add_slice(&text, first);
    strbuf_add_str(&text, between);
    strbuf_add_slice(&text, second);
    struct slice copy = arena_dup_slice(arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return copy;
}

static void put(struct record_list *records, struct slice section, struct slice key, struct slice value)
{
    struct kp_config_record *r = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
    r->resource_type = MIRROR_RESOURCE;
    r->resource_name = section;
    r->name = key;
    r->value = value;
}

static struct slice section_of(const struct copied_row *row, struct arena *arena)
{
    return joined(arena, slice_str(prefixes[row->kind]), "", row->name);
}

static struct slice key_of(struct slice cluster, const struct copied_row *row, struct arena *arena)
{
    return joined(arena, cluster, row->part.len > 0 ? " " : "", row->part);
}

int64_t copied_version(const struct image *image, struct slice cluster, const struct copied_row *row,
                       struct arena *arena)
{
    struct slice stored =
        image_config_value(image, MIRROR_RESOURCE, section_of(row, arena), key_of(cluster, row, arena));
    return take_count(&stored);
}

bool copied_replaces(const struct copied_row *row, int64_t stored_version)
{
    return row->version > stored_version || (row->version == stored_version && row->part.len > 0);
}

void copied_write(struct record_list *records, const struct image *image, struct slice cluster,
                  const struct copied_row *row)
{
    struct arena *arena = records->arena;
    struct slice section = section_of(row, arena), key = key_of(cluster, row, arena);
    struct slice version = slice_str(arena_printf(arena, "%" PRId64, row->version));
    struct slice text = slice_is_null(row->value) ? SLICE_NULL : joined(arena, version, " ", row->value);
    struct slice stored = image_config_value(image, MIRROR_RESOURCE, section, key);
    if (!slice_equal(stored, text) && copied_replaces(row, take_count(&stored)))
        put(records, section, key, text);
}

bool copied_acl_is_revoked(const struct image *image, struct slice name, struct arena *arena)
{
    const struct image_config *rows =
        image_config(image, MIRROR_RESOURCE, joined(arena, slice_str(prefixes[COPIED_ACL]), "", name));
    for (int32_t i = 0; rows && i < rows->entries_count; i++) {
        struct slice value = rows->entries[i].value;
        (void)take_count(&value);
        if (slice_equal_str(value, COPIED_REVOKED))
            return true;
    }
    return false;
}

// ---- eras

int64_t copied_era(const struct image *image, struct uuid topic)
{
    struct mirrored_topic copy;
    if (!mirrored_topic_of(image, topic, &copy))
        return 0;
    char section[MIRROR_SECTION_BYTES];
    int64_t era = 1 + (int64_t)mirrored_partition_of(image, topic, &copy, 0).cut_epoch;
    struct slice row = image_config_value(image, MIRROR_RESOURCE, mirrored_section(topic, 0, section), ERA);
    return take_count(&row) == era ? take_count(&row) : era;
}

void copied_era_keep(struct record_list *records, const struct image *image, struct uuid topic,
                     leader_epoch cut_epoch)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, arena_dup_slice(records->arena, mirrored_section(topic, 0, section)), ERA,
        slice_str(arena_printf(records->arena, "%" PRId64 " %" PRId64, 1 + (int64_t)cut_epoch,
                               copied_era(image, topic))));
}

// ---- skips

struct copied_skips copied_skips_of(const struct image *image, struct uuid topic, partition_id index)
{
    char section[MIRROR_SECTION_BYTES];
    struct slice row =
        image_config_value(image, MIRROR_RESOURCE, mirrored_section(topic, index, section), SKIPPED);
    struct copied_skips skips = {.offsets = take_count(&row)};
    skips.end = take_count(&row);
    return skips;
}

// The ranges do not overlap, so their sum is at most `end`.
struct copied_skips copied_skips_with(struct copied_skips known, log_offset from, log_offset end)
{
    from = from > known.end ? from : known.end;
    return end > from ? (struct copied_skips){known.offsets + (end - from), end} : known;
}

void copied_skips_write(struct record_list *records, struct uuid topic, partition_id index,
                        struct copied_skips skips)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, arena_dup_slice(records->arena, mirrored_section(topic, index, section)), SKIPPED,
        slice_str(arena_printf(records->arena, "%" PRId64 " %" PRId64, skips.offsets, skips.end)));
}
