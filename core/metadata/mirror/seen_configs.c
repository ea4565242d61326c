// SPDX-License-Identifier: Apache-2.0
// The text in which configs are remembered.
//
// That has a line for each config: "NAME SOURCE LOCAL". The name is "LENGTH BYTES", and a value is
// "KIND LENGTH BYTES", so any bytes may occur. The kind of an unsent value is UNSENT higher.
#include "core/metadata/mirror/seen_configs.h"

#include "core/metadata/private_state.h"

#define UNSENT (SEEN_OVERRIDE + 1)

static void add_bytes(struct strbuf *text, struct slice bytes, char end)
{
    strbuf_printf(text, "%zu ", bytes.len);
    if (bytes.len > 0)
        strbuf_add_slice(text, bytes);
    strbuf_add_char(text, end);
}

static void add_value(struct strbuf *text, struct seen_value value, char end)
{
    strbuf_printf(text, "%d ", (int)value.kind + (value.unsent ? UNSENT : 0));
    add_bytes(text, value.text, end);
}

void sync_seen_add(struct strbuf *text, struct slice name, struct seen_config seen)
{
    if (seen.source.kind == SEEN_NONE && seen.local.kind == SEEN_NONE)
        return;
    add_bytes(text, name, ' ');
    add_value(text, seen.source, ' ');
    add_value(text, seen.local, '\n');
}

static bool take_bytes(struct slice *text, struct slice *out)
{
    int64_t len = private_state_take_number(text);
    if (len < 0 || (uint64_t)len >= text->len)
        return false;
    *out = slice_of(text->data, (size_t)len);
    *text = slice_of(text->data + len + 1, text->len - (size_t)len - 1);
    return true;
}

static bool take_value(struct slice *text, struct seen_value *out)
{
    int64_t kind = private_state_take_number(text);
    if (kind < SEEN_NONE || kind > UNSENT + SEEN_OVERRIDE || !take_bytes(text, &out->text))
        return false;
    out->kind = (enum seen_kind)(kind % UNSENT);
    out->unsent = kind >= UNSENT;
    out->text = out->kind == SEEN_NONE ? SLICE_NULL : out->text;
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
