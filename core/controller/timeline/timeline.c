// SPDX-License-Identifier: Apache-2.0
// Stores changes in the timeline's rings, and lists them for a viewer.
//
// A stored change is "OFFSET TIME SCOPE EVENT ", then PRINCIPAL, HOST, CLIENT, WHAT, KEY, FORMER and VALUE,
// then the subject. Each of those seven is empty for null or else "=TEXT", and ends with a tab. Only the
// subject is not escaped, since ACLs are matched against it.
#include "core/controller/timeline/timeline.h"

#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/base/strbuf.h"
#include "core/base/unicode.h"
#include "core/base/unit_text.h"
#include "core/config/check.h"
#include "core/controller/undo/history.h"
#include "core/controller/undo/records_removed.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/security/authorize.h"

#define PAGE_SLOTS 20
#define NAME_BYTES_MAX 255 // holds any topic's
#define CLIENT_BYTES_MAX 100
#define VALUE_BYTES_MAX 300
#define WHAT_BYTES_MAX 700
#define COUNTS named_section(PRIVATE_TIMELINE, SLICE_LIT("counts"))

typedef struct kp_describe_history_response_change change_row;

static const char *const kind_names[TIMELINE_KINDS] = {"config",  "topic",   "user",     "acl",
                                                       "quota",   "node",    "demotion", "autopilot",
                                                       "records", "offsets", "throttle"};

static const struct {
    enum acl_operation operation;
    enum acl_resource resource;
} rights[SCOPES] = {
    [SCOPE_CLUSTER] = {ACL_DESCRIBE, ACL_CLUSTER},
    [SCOPE_CLUSTER_CONFIGS] = {ACL_DESCRIBE_CONFIGS, ACL_CLUSTER},
    [SCOPE_TOPIC] = {ACL_DESCRIBE, ACL_TOPIC},
    [SCOPE_TOPIC_CONFIGS] = {ACL_DESCRIBE_CONFIGS, ACL_TOPIC},
    [SCOPE_GROUP] = {ACL_DESCRIBE, ACL_GROUP},
    [SCOPE_GROUP_CONFIGS] = {ACL_DESCRIBE_CONFIGS, ACL_GROUP},
};

// The bytes of the first character; 0 if it is malformed or a control character.
static size_t printable_bytes(const uint8_t *at, size_t left)
{
    if (*at < 0x80)
        return *at >= ' ' && *at != 0x7f;
    size_t len = unicode_length(slice_of(at, left), 0);
    return len == 2 && *at == 0xc2 && at[1] < 0xa0 ? 0 : len;
}

static void add_printable(struct strbuf *out, struct slice text, size_t bytes_max)
{
    size_t at = 0, start = out->len;
    while (at < text.len && out->len - start < bytes_max) {
        size_t len = printable_bytes(text.data + at, text.len - at);
        if (len > 0)
            strbuf_add(out, text.data + at, len);
        else
            strbuf_printf(out, "\\x%02x", text.data[at++]);
        at += len;
    }
    if (at < text.len)
        strbuf_add_str(out, "...");
}

const char *timeline_text(struct slice text, size_t bytes_max, struct arena *arena)
{
    struct strbuf out = {0};
    add_printable(&out, text, bytes_max);
    const char *copy = arena_dup(arena, strbuf_text(&out), out.len + 1);
    strbuf_fini(&out);
    return copy;
}

static int64_t written_count(const struct image *image, enum change_kind kind)
{
    struct slice text = private_section_get(image, COUNTS, slice_str(kind_names[kind]));
    int64_t count = private_state_take_number(&text);
    return count > 0 && count < INT64_MAX / 2 ? count : 0;
}

struct slot {
    struct private_section page;
    struct slice key;
};

static struct slot slot_of(enum change_kind kind, int64_t number, struct arena *arena)
{
    int index = (int)(number % TIMELINE_KEPT);
    const char *page = arena_printf(arena, "%s.%d", kind_names[kind], index / PAGE_SLOTS);
    return (struct slot){named_section(PRIVATE_TIMELINE, slice_str(page)),
                         slice_str(arena_printf(arena, "%d", index))};
}

// ---- writing

bool timeline_is_written(const struct image *image)
{
    return !cluster_runs_kafka(image);
}

struct timeline_change *timeline_add(struct timeline_draft *d, enum change_kind kind, struct slice subject,
                                     const char *what)
{
    if (d->count == d->cap) {
        d->cap = 2 * d->cap + 2;
        struct timeline_change *more = arena_alloc(d->arena, d->cap * sizeof *more);
        if (d->count > 0)
            memcpy(more, d->changes, d->count * sizeof *more);
        d->changes = more;
    }
    struct timeline_change *c = &d->changes[d->count];
    *c = (struct timeline_change){
        .kind = kind, .time = d->time, .by = d->by, .subject = subject, .what = slice_str(what)};
    d->count += d->totals[kind]++ < TIMELINE_AT_ONCE;
    return c;
}

struct timeline_change *timeline_add_of_node(struct timeline_draft *d, enum change_kind kind,
                                             const char *role, node_id id, const char *deed)
{
    return timeline_add(d, kind, slice_str(arena_printf(d->arena, "%d", id)),
                        arena_printf(d->arena, "%s %d %s", role, id, deed));
}

static void add_field(struct strbuf *line, struct slice text, size_t bytes_max)
{
    if (!slice_is_null(text)) {
        strbuf_add_char(line, '=');
        add_printable(line, text, bytes_max);
    }
    strbuf_add_char(line, '\t');
}

// A subject that cannot be stored as it is might match another's ACLs, so it counts as the cluster's.
static void store(const struct timeline_change *c, int64_t number, log_offset offset,
                  struct record_list *records)
{
    bool is_exact = c->subject.len <= NAME_BYTES_MAX && slice_is_utf8(c->subject);
    enum change_scope scope = is_exact || c->scope == SCOPE_CLUSTER ? c->scope : SCOPE_CLUSTER_CONFIGS;
    struct strbuf line = {0};
    strbuf_printf(&line, "%lld %lld %d %lld ", (long long)offset, (long long)c->time, (int)scope,
                  (long long)c->event);
    add_field(&line, c->by.principal, NAME_BYTES_MAX);
    add_field(&line, c->by.host, CLIENT_BYTES_MAX);
    add_field(&line, c->by.client_id, CLIENT_BYTES_MAX);
    add_field(&line, c->what, WHAT_BYTES_MAX);
    add_field(&line, c->key, NAME_BYTES_MAX);
    add_field(&line, c->former, VALUE_BYTES_MAX);
    add_field(&line, c->value, VALUE_BYTES_MAX);
    if (is_exact)
        strbuf_add_slice(&line, c->subject);
    else
        add_printable(&line, c->subject, NAME_BYTES_MAX);
    struct slot slot = slot_of(c->kind, number, records->arena);
    private_section_set(records, slot.page, slot.key, strbuf_slice(&line));
    strbuf_fini(&line);
}

static void write_kind(const struct timeline_draft *d, enum change_kind kind, int64_t number, uint32_t slots,
                       log_offset offset, struct record_list *records)
{
    uint32_t left = d->totals[kind];
    for (uint32_t i = 0; i < d->count && (slots > 1 || left == 1); i++) {
        if (d->changes[i].kind != kind)
            continue;
        store(&d->changes[i], number++, offset++, records);
        slots--;
        left--;
    }
    if (left > 0) {
        const char *what = arena_printf(d->arena, "%u more changes of this kind were made at once", left);
        store(&(struct timeline_change){.kind = kind,
                                        .time = d->time,
                                        .by = d->by,
                                        .subject = SLICE_LIT(""),
                                        .what = slice_str(what)},
              number++, offset, records);
    }
    private_section_set(records, COUNTS, slice_str(kind_names[kind]),
                        slice_str(arena_printf(d->arena, "%lld", (long long)number)));
}

void timeline_write(const struct timeline_draft *d, const struct image *image, log_offset offset,
                    uint32_t room, struct record_list *records)
{
    uint32_t kinds = 0, first = records->count;
    for (enum change_kind kind = 0; kind < TIMELINE_KINDS; kind++)
        kinds += d->totals[kind] > 0;
    if (kinds == 0 || room / kinds < 2 || !timeline_is_written(image))
        return;
    uint32_t slots = room / kinds > TIMELINE_AT_ONCE ? TIMELINE_AT_ONCE : room / kinds - 1;
    for (enum change_kind kind = 0; kind < TIMELINE_KINDS; kind++)
        if (d->totals[kind] > 0)
            write_kind(d, kind, written_count(image, kind), slots, offset + records->count - first, records);
}

// ---- listing

struct listing {
    const struct image *image;
    const struct request_context *viewer;
    time_ms since;
    struct arena *arena;
    struct strbuf rows; // of change_row
    struct hmap events; // that a row names already
};

static struct slice take_field(struct slice *line)
{
    const uint8_t *end = line->len > 0 ? memchr(line->data, '\t', line->len) : NULL;
    if (!end)
        return SLICE_NULL;
    struct slice field = slice_of(line->data, (size_t)(end - line->data));
    *line = slice_of(end + 1, line->len - field.len - 1);
    return private_state_take_prefix(&field, SLICE_LIT("=")) ? field : SLICE_NULL;
}

static bool may_see(const struct listing *l, int64_t scope, struct slice subject)
{
    return scope >= 0 && scope < SCOPES &&
           authorize_quiet(l->viewer, rights[scope].operation, rights[scope].resource,
                           rights[scope].resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : subject);
}

static struct slice tell_value(const struct listing *l, struct slice key, struct slice value)
{
    int64_t ms = 0;
    bool is_time = key.len > 3 && slice_equal_str(slice_of(key.data + key.len - 3, 3), ".ms");
    if (is_time && value.len > 0 && config_read_long(value, &ms) && ms >= 1000 && ms < INT64_MAX)
        return slice_str(arena_printf(l->arena, "%lld (%s)", (long long)ms, units_period(ms).text));
    if (slice_is_null(value))
        return SLICE_LIT("the default");
    return value.len > 0 ? value : SLICE_LIT("\"\"");
}

static void add_gap(struct listing *l, time_ms time, const char *subject, const char *what)
{
    change_row row = {.offset = -1,
                      .time_ms = time,
                      .kind = SLICE_LIT("gap"),
                      .subject = slice_str(subject),
                      .what = slice_str(what),
                      .entry = -1};
    strbuf_add(&l->rows, &row, sizeof row);
}

static void list_change(struct listing *l, enum change_kind kind, struct slice line, bool follows_gap)
{
    change_row row = {.kind = slice_str(kind_names[kind])};
    row.offset = private_state_take_number(&line);
    row.time_ms = private_state_take_number(&line);
    if (row.offset < 0 || row.time_ms < l->since)
        return;
    if (follows_gap)
        add_gap(
            l, row.time_ms, kind_names[kind],
            arena_printf(l->arena, "earlier changes of the kind %s are no longer kept", kind_names[kind]));
    int64_t scope = private_state_take_number(&line), event = private_state_take_number(&line);
    line = arena_dup_slice(l->arena, line);
    struct slice *fields[] = {&row.principal, &row.host,   &row.client_id, &row.what,
                              &row.key,       &row.former, &row.value};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        *fields[i] = take_field(&line);
    if (slice_is_null(row.what) || !may_see(l, scope, line))
        return;
    // A lowered retention is also stored under "records", for those who do not see its row under "config".
    if (event > 0 && hmap_put_u64(&l->events, (uint64_t)event, l) && kind == TIMELINE_RECORDS)
        return;
    if (!may_see(l, SCOPE_CLUSTER, SLICE_NULL)) // as for the list of clients
        row.host = row.client_id = SLICE_NULL;
    struct event e;
    row.entry = event > 0 && event_find(l->image, event, &e) && e.state == EVENT_KEPT ? event : -1;
    if (row.entry >= 0 && e.type == EVENT_RECORDS_REMOVED && removal_is_trim(l->image, &e))
        row.what = records_removed_describe_trims(l->image, &e, l->arena);
    row.subject = slice_str(timeline_text(line, WHAT_BYTES_MAX, l->arena));
    struct slice former = tell_value(l, row.key, row.former), value = tell_value(l, row.key, row.value);
    if (!slice_is_null(row.key))
        row.what = slice_str(arena_printf(l->arena, "%.*s: %.*s went from %.*s to %.*s", SLICE_ARG(row.what),
                                          SLICE_ARG(row.key), SLICE_ARG(former), SLICE_ARG(value)));
    strbuf_add(&l->rows, &row, sizeof row);
}

static int by_time(const void *left, const void *right)
{
    const change_row *a = left, *b = right;
    if (a->time_ms != b->time_ms)
        return a->time_ms > b->time_ms ? 1 : -1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

void timeline_describe(const struct image *image, const struct request_context *viewer, time_ms since,
                       time_ms now, struct arena *arena, struct kp_describe_history_response *out)
{
    struct listing l = {.image = image, .viewer = viewer, .since = since, .arena = arena};
    hmap_init(&l.events, HMAP_U64);
    for (enum change_kind kind = 0; kind < TIMELINE_KINDS; kind++) {
        int64_t end = written_count(image, kind), first = end > TIMELINE_KEPT ? end - TIMELINE_KEPT : 0;
        for (int64_t number = first; number < end; number++) {
            struct slot slot = slot_of(kind, number, arena);
            list_change(&l, kind, private_section_get(image, slot.page, slot.key),
                        first > 0 && number == first);
        }
    }
    if (!timeline_is_written(l.image))
        add_gap(&l, now, "", "nothing is recorded while a registered node runs Apache Kafka");
    kp_describe_history_response_init(out);
    out->has_timeline = true;
    out->changes_count = (int32_t)(l.rows.len / sizeof(change_row));
    if (l.rows.len > 0) {
        out->changes = memcpy(arena_alloc(arena, l.rows.len), l.rows.data, l.rows.len);
        qsort(out->changes, (size_t)out->changes_count, sizeof(change_row), by_time);
    }
    hmap_fini(&l.events);
    strbuf_fini(&l.rows);
}
