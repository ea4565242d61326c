// SPDX-License-Identifier: Apache-2.0
// Gathers what both clusters remember of each other, and stores what a round has seen.
//
// A row stays in the task's memory until the controller has it.
#include <stdio.h>
#include "core/base/mem.h"
#include "core/protocol/copied_change.h"
#include "core/protocol/gen/commit_copied_request.h"
#include "core/protocol/gen/commit_copied_response.h"
#include "core/protocol/gen/describe_copied_request.h"
#include "core/protocol/gen/describe_copied_response.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define BATCH_ROWS 1000
#define BATCH_BYTES (512 << 10)
#define VERSION_MAX (INT64_MAX / 2)

struct unstored_row {
    struct copied_row row;
    uint8_t texts[]; // of the row, and its key in the map
};

// ---- names

void sync_names_add(struct sync_names *names, struct slice name)
{
    size_t used = strlen(names->text);
    if (names->count++ > names->shown || (used > 0 && used + name.len + sizeof ", " > sizeof names->text))
        return;
    (void)snprintf(names->text + used, sizeof names->text - used, "%s" SLICE_FMT, used > 0 ? ", " : "",
                   SLICE_ARG(name));
    names->shown++;
}

const char *sync_names_text(const struct sync_names *names, struct arena *arena)
{
    if (names->count == names->shown)
        return names->text;
    return arena_printf(arena, "%s and %zu more", names->text, names->count - names->shown);
}

// ---- the rows of a round

static struct slice key_of(struct sync_task *t, const struct copied_row *row)
{
    struct strbuf key = {0};
    strbuf_printf(&key, "%d %zu ", row->kind, row->name.len);
    strbuf_add_slice(&key, row->name);
    strbuf_add_slice(&key, row->part);
    struct slice copy = arena_dup_slice(&t->round.arena, strbuf_slice(&key));
    strbuf_fini(&key);
    return copy;
}

const struct sync_row *sync__row(struct sync_task *t, enum copied_kind kind, struct slice name,
                                 struct slice part)
{
    return hmap_get(&t->round.copied,
                    key_of(t, &(struct copied_row){.kind = kind, .name = name, .part = part}));
}

struct slice sync__blank_row(struct sync_task *t, enum copied_kind kind, struct slice name)
{
    const struct sync_row *row = sync__row(t, kind, name, NO_PART);
    return row && row->theirs.len > 0 ? SLICE_LIT("") : SLICE_NULL;
}

// The slices must last for the round.
static void add_row(struct sync_task *t, const struct copied_row *row, bool theirs)
{
    struct slice key = key_of(t, row);
    struct sync_row *known = hmap_get(&t->round.copied, key);
    if (!known) {
        known = arena_zalloc(&t->round.arena, sizeof *known);
        known->newest.version = -1;
        (void)hmap_put(&t->round.copied, key, known);
    }
    *(theirs ? &known->theirs : &known->own) = row->value;
    if (row->version + !theirs > known->newest.version) {
        known->newest = *row;
        known->swapped = theirs;
    }
}

static void add_stored(const struct copied_row *row, void *data)
{
    add_row(data, row, false);
}

static void add_copy(struct sync_task *t, struct copied_row row, bool theirs)
{
    row.name = arena_dup_slice(&t->round.arena, row.name);
    row.part = arena_dup_slice(&t->round.arena, row.part);
    row.value = arena_dup_slice(&t->round.arena, row.value);
    add_row(t, &row, theirs);
}

static void fail_theirs(struct sync_task *t, const char *why)
{
    t->round.knows_copied = false;
    sync__fail(t, "cannot ask the source what it has copied from here: %s", why);
}

static void take_theirs(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_copied_response *in = response;
    if (in->error_code == KE_CLUSTER_AUTHORIZATION_FAILED) // a reversal cannot do without that right either
        t->copied_refused_until = t->round.started + SYNC_REFUSED_US;
    else if (in->error_code != KE_NONE)
        fail_theirs(t, kafka_error_name(in->error_code));
    for (int32_t i = 0; i < in->rows_count; i++) {
        const struct kp_describe_copied_response_row *r = &in->rows[i];
        if (r->kind >= 0 && r->kind < COPIED_KINDS && r->version >= 0 && r->version < VERSION_MAX)
            add_copy(t,
                     (struct copied_row){(enum copied_kind)r->kind, r->name, r->part, r->version, r->value},
                     true);
    }
}

void sync__read_copied(struct sync_task *t)
{
    static const struct sync_api api = {
        .key = KP_API_DESCRIBE_COPIED, .optional = true, .take = take_theirs, .fail = fail_theirs};
    struct sync_round *r = &t->round;
    if (!(r->thorough || r->local) || t->state == MIRROR_PROMOTED || sync__exists_for_switch(r))
        return;
    if (r->unmatched.count > 0)
        sync__omit(t, "topics that do not match: %s", sync_names_text(&r->unmatched, &r->arena));
    r->knows_copied = true;
    copied_each(r->image, r->cluster, add_stored, t);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->unstored, &at));) {
        const struct copied_row *row = &((const struct unstored_row *)slot->value)->row;
        if (copied_replaces(row, copied_version(r->image, r->cluster, row, &r->arena)))
            add_copy(t, *row, false);
    }
    struct kp_describe_copied_request q = {.cluster_id = slice_str(t->home->broker->settings.cluster_id)};
    if (!r->local && r->started >= t->copied_refused_until)
        sync__send(t, t->source, CLUSTER_ANY_BROKER, &api, &q, NULL);
}

// ---- changes

static struct slice put_text(uint8_t **at, struct slice text)
{
    if (slice_is_null(text))
        return text;
    struct slice copy = slice_of(memcpy(*at, text.data, text.len), text.len);
    *at += text.len;
    return copy;
}

// 0 if the row is too long to be stored.
static int64_t next_version(struct sync_task *t, enum copied_kind kind, struct slice name, struct slice part,
                            struct slice value)
{
    if (name.len > COPIED_TEXT_BYTES_MAX || part.len > COPIED_TEXT_BYTES_MAX ||
        value.len > COPIED_TEXT_BYTES_MAX)
        return 0;
    const struct sync_row *known = sync__row(t, kind, name, part);
    return known ? known->newest.version + 1 : 1;
}

void sync__tag_change(struct sync_task *t, struct kp_unknown_tags *tags, enum copied_kind kind,
                      struct slice name, struct slice value)
{
    struct copied_change change = {.mirror = t->round.mirror.name, .mirror_version = t->version};
    change.version = next_version(t, kind, name, NO_PART, value);
    if (change.version > 0) {
        change.kind = (int8_t)kind;
        change.name = name;
        change.value = value;
    }
    kp_tag_add_copied_change(tags, &change, &t->batch);
}

bool sync__is_outdated(struct sync_task *t, int16_t error)
{
    t->round.failed |= error == KE_INVALID_UPDATE_VERSION;
    return error == KE_INVALID_UPDATE_VERSION;
}

void sync__remember(struct sync_task *t, enum copied_kind kind, struct slice name, struct slice part,
                    struct slice value)
{
    struct copied_row row = {kind, name, part, next_version(t, kind, name, part, value), value};
    if (row.version == 0)
        return;
    struct slice key = key_of(t, &row);
    add_copy(t, row, false);
    struct unstored_row *u = mem_alloc(sizeof *u + key.len + name.len + part.len + value.len);
    uint8_t *at = u->texts;
    u->row = row;
    u->row.name = put_text(&at, name);
    u->row.part = put_text(&at, part);
    u->row.value = put_text(&at, value);
    mem_free(hmap_put(&t->unstored, put_text(&at, key), u));
}

static void take_stored(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct slice *keys = data; // of the rows that were sent, and then a null one
    const struct kp_commit_copied_response *in = response;
    if (in->error_code != KE_NONE) {
        sync__fail(t, "cannot store what was copied: %s", sync__error(t, in->error_code, in->error_message));
        return;
    }
    for (int32_t i = 0; !slice_is_null(keys[i]); i++)
        mem_free(hmap_remove(&t->unstored, keys[i]));
    t->next = sync__store_copied;
}

void sync__store_copied(struct sync_task *t)
{
    static const struct sync_api api = {
        .what = "store what was copied", .key = KP_API_COMMIT_COPIED, .take = take_stored};
    if (hmap_count(&t->unstored) == 0)
        return;
    arena_reset(&t->batch);
    struct slice *keys = SYNC_ARRAY(&t->batch, keys, BATCH_ROWS + 1);
    struct kp_commit_copied_request commit = {.cluster_id = t->round.cluster};
    commit.rows = SYNC_ARRAY(&t->batch, commit.rows, BATCH_ROWS);
    size_t at = 0, bytes = 0;
    for (const struct hmap_slot *slot;
         commit.rows_count < BATCH_ROWS && bytes < BATCH_BYTES && (slot = hmap_next(&t->unstored, &at));) {
        const struct copied_row *row = &((const struct unstored_row *)slot->value)->row;
        keys[commit.rows_count] = slot->key.slice;
        bytes += slot->key.slice.len + row->value.len;
        commit.rows[commit.rows_count++] = (struct kp_commit_copied_request_row){.kind = (int8_t)row->kind,
                                                                                 .name = row->name,
                                                                                 .part = row->part,
                                                                                 .version = row->version,
                                                                                 .value = row->value};
    }
    sync__forward(t, &api, &commit, keys);
}

void sync__forget_unstored(struct sync_task *t)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->unstored, &at));)
        mem_free(slot->value);
    hmap_fini(&t->unstored);
    hmap_init_for_peers(&t->unstored, HMAP_SLICE);
}
