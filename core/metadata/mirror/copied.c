// SPDX-License-Identifier: Apache-2.0
// Reads and writes the rows of copied state as "VERSION VALUE", and skips as "OFFSETS END".
#include "core/metadata/mirror/copied.h"

#include <inttypes.h>

#include "core/base/strbuf.h"
#include "core/metadata/mirror/mirrors.h"

#define SKIPPED SLICE_LIT("skipped")
#define ERA SLICE_LIT("era") // the one that the last cut would begin, and the one that goes on

static const enum private_kind kinds[COPIED_KINDS] = {PRIVATE_COPIED_TOPIC, PRIVATE_COPIED_GROUP,
                                                      PRIVATE_COPIED_ACL};

// Takes a number and the space behind it; 0 if there is none.
static int64_t take_count(struct slice *text)
{
    struct slice rest = *text;
    int64_t count = private_state_take_number(&rest);
    if (count < 0)
        return 0;
    *text = rest;
    return count;
}

struct walk {
    struct slice cluster;
    void (*visit)(const struct copied_row *row, void *data);
    void *data;
};

static int visit_section(const struct image_config *c, void *data)
{
    const struct walk *w = data;
    struct copied_row row = {0};
    struct private_section s;
    while (row.kind < COPIED_KINDS && !private_section_parse(kinds[row.kind], c->type, c->name, &s))
        row.kind++;
    row.name = s.name;
    for (int32_t i = 0; row.kind < COPIED_KINDS && i < c->entries_count; i++) {
        row.part = c->entries[i].key;
        if (!private_state_take_prefix(&row.part, w->cluster) ||
            (row.part.len > 0 && !private_state_take_prefix(&row.part, SLICE_LIT(" "))))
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

static struct slice key_of(struct slice cluster, const struct copied_row *row, struct arena *arena)
{
    return joined(arena, cluster, row->part.len > 0 ? " " : "", row->part);
}

int64_t copied_version(const struct image *image, struct slice cluster, const struct copied_row *row,
                       struct arena *arena)
{
    struct slice stored =
        private_section_get(image, named_section(kinds[row->kind], row->name), key_of(cluster, row, arena));
    return take_count(&stored);
}

bool copied_replaces(const struct copied_row *row, int64_t stored_version)
{
    return row->version > stored_version || (row->version == stored_version && row->part.len > 0);
}

void copied_write(struct record_list *records, const struct image *image, struct slice cluster,
                  const struct copied_row *row)
{
    struct arena scratch;
    arena_init(&scratch);
    struct private_section section = named_section(kinds[row->kind], row->name);
    struct slice key = key_of(cluster, row, &scratch);
    struct slice version = slice_str(arena_printf(&scratch, "%" PRId64, row->version));
    struct slice text = slice_is_null(row->value) ? SLICE_NULL : joined(&scratch, version, " ", row->value);
    struct slice stored = private_section_get(image, section, key);
    if (!slice_equal(stored, text) && copied_replaces(row, take_count(&stored)))
        private_section_set(records, section, key, text);
    arena_fini(&scratch);
}

bool copied_acl_is_revoked(const struct image *image, struct slice name)
{
    const struct image_config *rows = private_section_entries(image, named_section(PRIVATE_COPIED_ACL, name));
    for (int32_t i = 0; i < rows->entries_count; i++) {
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
    int64_t era = 1 + (int64_t)mirrored_partition_of(image, topic, &copy, 0).cut_epoch;
    struct slice row = private_section_get(image, mirrored_section(topic, 0), ERA);
    return take_count(&row) == era ? take_count(&row) : era;
}

void copied_era_keep(struct record_list *records, const struct image *image, struct uuid topic,
                     leader_epoch cut_epoch)
{
    private_section_set(records, mirrored_section(topic, 0), ERA,
                        slice_str(arena_printf(records->arena, "%" PRId64 " %" PRId64, 1 + (int64_t)cut_epoch,
                                               copied_era(image, topic))));
}

// ---- skips

struct copied_skips copied_skips_of(const struct image *image, struct uuid topic, partition_id index)
{
    struct slice row = private_section_get(image, mirrored_section(topic, index), SKIPPED);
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
    private_section_set(
        records, mirrored_section(topic, index), SKIPPED,
        slice_str(arena_printf(records->arena, "%" PRId64 " %" PRId64, skips.offsets, skips.end)));
}
