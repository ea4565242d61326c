// SPDX-License-Identifier: Apache-2.0
// The rules of ownership, and the text in which configs are remembered.
//
// That has a line for each config: "NAME SOURCE LOCAL". The name is "LENGTH BYTES", and a value is
// "KIND LENGTH BYTES", so any bytes may occur.
#include "core/server/mirror/mirror_sync_owners.h"

#include "core/controller/private_state.h"

static bool is_untouched_copy(const struct sync_offset *o)
{
    return !o->origin.on_copy && o->offset == o->origin.copied;
}

bool sync_offset_gives_way(const struct sync_offset *local, const struct sync_offset *source,
                           log_offset log_end, bool reversed)
{
    if (local->offset < 0 || is_untouched_copy(local))
        return true;
    bool came_from_here = reversed && is_untouched_copy(source);
    if (!local->origin.on_copy) // from the time when the topic could be written here
        return !came_from_here || source->offset == local->offset;
    if (local->age_ms < SYNC_READER_QUIET_MS)
        return false;
    if (source->offset == local->offset || local->offset > log_end)
        return true;
    // No reader is sent back.
    return !came_from_here && source->offset != local->origin.copied && source->offset > local->offset;
}

static struct slice own_text(struct seen_value v)
{
    return v.kind == SEEN_INHERITED ? SLICE_NULL : v.text;
}

bool sync_config_gives_way(struct seen_config now, struct seen_config before, bool source_first)
{
    bool source_changed = !slice_equal(now.source.text, before.source.text);
    if (before.local.kind == SEEN_OVERRIDE) // that setting is gone
        return true;
    if (!slice_equal(own_text(now.local), own_text(before.local)))
        return source_changed && source_first;
    // If they were equal and neither has changed, a default has.
    return source_changed || slice_equal(before.source.text, before.local.text);
}

// ---- the stored text

int64_t sync_take_number(struct slice *text)
{
    return private_state_take_number(text);
}

static void add_bytes(struct strbuf *text, struct slice bytes, char end)
{
    strbuf_printf(text, "%zu ", bytes.len);
    if (bytes.len > 0)
        strbuf_add_slice(text, bytes);
    strbuf_add_char(text, end);
}

void sync_seen_add(struct strbuf *text, struct slice name, struct seen_config seen)
{
    if (seen.source.kind == SEEN_NONE && seen.local.kind == SEEN_NONE)
        return;
    add_bytes(text, name, ' ');
    strbuf_printf(text, "%d ", seen.source.kind);
    add_bytes(text, seen.source.text, ' ');
    strbuf_printf(text, "%d ", seen.local.kind);
    add_bytes(text, seen.local.text, '\n');
}

static bool take_bytes(struct slice *text, struct slice *out)
{
    int64_t len = sync_take_number(text);
    if (len < 0 || (uint64_t)len >= text->len)
        return false;
    *out = slice_of(text->data, (size_t)len);
    *text = slice_of(text->data + len + 1, text->len - (size_t)len - 1);
    return true;
}

static bool take_value(struct slice *text, struct seen_value *out)
{
    int64_t kind = sync_take_number(text);
    if (kind < SEEN_NONE || kind > SEEN_OVERRIDE || !take_bytes(text, &out->text))
        return false;
    out->kind = (enum seen_kind)kind;
    out->text = kind == SEEN_NONE ? SLICE_NULL : out->text;
    return true;
}

bool sync_seen_next(struct slice *text, bool swapped, struct slice *name, struct seen_config *out)
{
    return take_bytes(text, name) && take_value(text, swapped ? &out->local : &out->source) &&
           take_value(text, swapped ? &out->source : &out->local);
}

struct seen_config sync_seen_find(struct slice text, bool swapped, struct slice name)
{
    struct slice found;
    for (struct seen_config seen; sync_seen_next(&text, swapped, &found, &seen);)
        if (slice_equal(found, name))
            return seen;
    return (struct seen_config){0};
}
