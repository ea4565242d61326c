// SPDX-License-Identifier: Apache-2.0
// Replays batches into a second shard and compares the descriptions of the two.
#include "tests/sim/check/shard_model.h"

#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/shard/name_patterns.h"

struct kept_record {
    struct record record; // owns its key and value
    int64_t producer_id;  // of its transaction; -1 outside one
    bool marker;
};

struct shard_twin {
    const struct shard_model *model;
    struct shard *shard;         // has seen every record
    struct kept_record *records; // since the start, less what `compact` has removed
    size_t count, cap;
    bool has_tombstone; // among them
};

struct shard_twin *shard_twin_create(const struct shard_model *m)
{
    struct shard_twin *t = mem_zalloc(sizeof *t);
    t->model = m;
    t->shard = m->type->create();
    return t;
}

static void free_record(struct kept_record *k)
{
    mem_free((void *)k->record.key.data);
    mem_free((void *)k->record.value.data);
}

void shard_twin_free(struct shard_twin *t)
{
    if (!t)
        return;
    t->model->type->destroy(t->shard);
    for (size_t i = 0; i < t->count; i++)
        free_record(&t->records[i]);
    mem_free(t->records);
    mem_free(t);
}

static int apply(const struct shard_type *type, struct shard *s, const struct kept_record *k,
                 struct errmsg *why)
{
    int err = 0;
    if ((k->marker || k->producer_id >= 0) && !type->replay_marker)
        return err_set(why, ERR_CORRUPT, "a transactional batch is in a log that has no transactions");
    if (k->marker)
        type->replay_marker(s, k->producer_id, control_type_of(k->record.key) == CONTROL_COMMIT);
    else if (k->producer_id >= 0)
        err = type->replay_pending(s, k->producer_id, &k->record, why);
    else
        err = type->replay(s, &k->record, why);
    shard_end_step(s);
    return err;
}

static struct slice copy_of(struct slice s)
{
    return s.len > 0 ? slice_of(mem_dup(s.data, s.len), s.len) : SLICE_NULL;
}

int shard_twin_replay(struct shard_twin *t, const uint8_t *batch, struct errmsg *why)
{
    struct record_iter it;
    struct record r;
    int err = 0;
    record_iter_init(&it, batch, NULL, NULL);
    while (err == 0 && (err = record_iter_next(&it, &r, why)) == 0) {
        if (t->count == t->cap) {
            t->cap = 2 * t->cap + 64;
            t->records = mem_realloc(t->records, t->cap * sizeof *t->records);
        }
        struct kept_record *k = &t->records[t->count++];
        *k =
            (struct kept_record){.record = {.offset = r.offset,
                                            .timestamp = r.timestamp,
                                            .key = copy_of(r.key),
                                            .value = copy_of(r.value)},
                                 .producer_id = batch_is_transactional(batch) ? batch_producer_id(batch) : -1,
                                 .marker = batch_is_control(batch)};
        t->has_tombstone |= slice_is_null(r.value);
        err = apply(t->model->type, t->shard, k, why);
    }
    record_iter_fini(&it);
    return err == ERR_NOTFOUND ? 0 : err;
}

// Records of transactions, which may be open or aborted, replace nothing and yield only to a tombstone.
static void compact(struct shard_twin *t)
{
    struct hmap replaced, deleted; // keys of later records
    hmap_init(&replaced, HMAP_SLICE);
    hmap_init(&deleted, HMAP_SLICE);
    bool *stays = mem_calloc(t->count, sizeof *stays);
    for (size_t i = t->count; i-- > 0;) {
        struct kept_record *k = &t->records[i];
        if (slice_is_null(k->record.value))
            hmap_put(&deleted, k->record.key, k);
        stays[i] = k->marker || (!hmap_get(&deleted, k->record.key) &&
                                 (k->producer_id >= 0 || !hmap_put(&replaced, k->record.key, k)));
    }
    hmap_fini(&replaced);
    hmap_fini(&deleted);
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (stays[i])
            t->records[count++] = t->records[i];
        else
            free_record(&t->records[i]);
    }
    mem_free(stays);
    t->count = count;
    t->has_tombstone = false;
}

void shard_model_add_text(struct strbuf *out, const char *name, struct slice value)
{
    strbuf_printf(out, " %s=%s", name, slice_is_null(value) ? "(null)" : "");
    for (size_t i = 0; i < value.len; i++) {
        if (value.data[i] > ' ' && value.data[i] < 127)
            strbuf_add_char(out, (char)value.data[i]);
        else
            strbuf_printf(out, "\\%o", value.data[i]);
    }
}

struct description {
    struct strbuf text;
    char **lines; // sorted; NULL ends them
};

static int compare_lines(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static struct description describe(const struct shard_model *m, struct shard *s, struct shard *live)
{
    struct description d = {0};
    m->describe(s, live, &d.text);
    size_t count = 0;
    for (size_t i = 0; i < d.text.len; i++)
        count += d.text.data[i] == '\n';
    d.lines = mem_calloc(count + 1, sizeof *d.lines);
    char *rest = d.text.data;
    for (size_t i = 0; i < count; i++)
        d.lines[i] = strsep(&rest, "\n");
    qsort(d.lines, count, sizeof *d.lines, compare_lines);
    return d;
}

static void description_fini(struct description *d)
{
    strbuf_fini(&d->text);
    mem_free(d->lines);
}

static int compare(const struct shard_model *m, struct shard *live, struct shard *replayed,
                   struct errmsg *why)
{
    struct description a = describe(m, live, live), b = describe(m, replayed, live);
    size_t i = 0;
    while (a.lines[i] && b.lines[i] && strcmp(a.lines[i], b.lines[i]) == 0)
        i++;
    int err = 0;
    if (a.lines[i] || b.lines[i])
        err = err_set(why, ERR_STATE, "the state has \"%.220s\" where its records give \"%.220s\"",
                      a.lines[i] ? a.lines[i] : "", b.lines[i] ? b.lines[i] : "");
    description_fini(&a);
    description_fini(&b);
    return err;
}

static int compare_compacted(struct shard_twin *t, struct shard *live, struct errmsg *why)
{
    compact(t);
    struct shard *s = t->model->type->create();
    int err = 0;
    for (size_t i = 0; err == 0 && i < t->count; i++)
        err = apply(t->model->type, s, &t->records[i], why);
    if (err == 0)
        err = compare(t->model, live, s, why);
    t->model->type->destroy(s);
    if (err != 0)
        err_prefix(why, "after compaction");
    return err;
}

int shard_twin_check(struct shard_twin *t, struct shard *live, struct errmsg *why)
{
    int err = compare(t->model, live, t->shard, why);
    if (err == 0 && t->has_tombstone && !shard_model_prunes(t->model))
        err = compare_compacted(t, live, why);
    const char *broken = err == 0 ? t->model->broken_invariant(live, t->shard) : NULL;
    return broken ? err_set(why, ERR_STATE, "%s", broken) : err;
}

void shard_model_make_room(const struct shard_model *m, struct shard *s, struct slice name)
{
    enum { OTHERS = 8, BYTES = 1 << 20 };
    struct budget_share share = {.limit = BYTES, .used = (int64_t)OTHERS * BYTES};
    struct pattern *pattern = NULL;
    s->budget = &share;
    s->pattern_table = pattern_table_create(&share);
    for (int i = 0; i < OTHERS; i++)
        pattern = pattern_table_add(s->pattern_table, 0, name_pattern_of(name, &s->scratch), BYTES);
    pattern_table_count_shard(s->pattern_table, pattern_table_bin_of(pattern), BYTES);
    leftovers_judge(s, m->type);
    leftovers_forget(s, m->type);
    pattern_table_count_shard(s->pattern_table, pattern_table_bin_of(pattern), -BYTES);
    for (int i = 0; i < OTHERS; i++)
        pattern_table_remove(s->pattern_table, pattern, BYTES);
    pattern_table_free(s->pattern_table);
    s->pattern_table = NULL;
    s->budget = NULL;
}
