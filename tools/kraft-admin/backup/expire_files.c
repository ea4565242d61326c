// SPDX-License-Identifier: Apache-2.0
// Finds and deletes the objects of a location that no manifest needs.
//
// The store cannot compare and swap, so the order protects a backup that runs meanwhile:
//
// 1. The old snapshots are gone, and so go abandoned partial manifests. A later run cannot build on them.
// 2. List all objects. Only these may go, so no file of a later run does.
// 3. Stop if a run is alive. It stores a note before it reads anything.
// 4. Stop if a second listing has a new manifest: a run has ended since the first.
// 5. Read every manifest, and delete the files that none lists.
//
// A listing may lack a new snapshot for a while, as with Swift or NFS, and its files would seem to belong to
// nobody. So young files stay. No step depends on a delete: a manifest that a lock holds keeps its files.
#include "tools/kraft-admin/backup/expire.h"

#include <inttypes.h>
#include <stdlib.h>

#include "core/base/mem.h"

#define ABANDONED_MS (7 * 24 * LOCATION_HOUR_MS) // since a run was interrupted, and none has gone on
#define REFUSALS_MAX 8                           // in a row, after which younger leftovers are not tried

// ERR_BUSY: the files must wait for the next expiry.
struct sweep {
    struct expiry *e;
    // These three have [bytes, time of the upload] for each key.
    json_t *manifests;    // that stay
    json_t *unlisted;     // the files that no manifest has listed so far
    json_t *leftovers;    // notes, and partial manifests that a snapshot has replaced
    struct strbuf needed; // an array of time_ms: when the files of the newest snapshot were stored
    time_ms youngest_deleted;
    bool has_met_lock;
};

struct object {
    const char *key;
    int64_t bytes;
    time_ms stored;
};

static void add_object(json_t *set, const char *key, uint64_t bytes, time_ms stored)
{
    json_object_set_new(set, key, json_pack("[II]", (json_int_t)bytes, (json_int_t)stored));
}

static struct object object_of(const char *key, const json_t *value)
{
    return (struct object){key, json_integer_value(json_array_get(value, 0)),
                           json_integer_value(json_array_get(value, 1))};
}

int expiry_delete(struct expiry *e, const char *key)
{
    struct store_reply reply = {0};
    int err = e->is_dry ? 0 : store_delete(e->store, key, &(struct store_call){.reply = &reply}, &e->a->err);
    e->versions += reply.keeps_version;
    return err != 0 && reply.is_locked ? ERR_BUSY : err;
}

static bool is_refusal(int err)
{
    return err == ERR_BUSY || err == ERR_LOGIN || err == ERR_STATE;
}

// ---- what is there

// No run goes on from such a partial manifest; see find_partial in create_topic.c.
static bool is_replaced(const struct expiry *e, const struct series_object *o)
{
    return o->kind == OBJECT_PARTIAL &&
           o->snapshot <= json_integer_value(json_object_get(e->last_numbers, o->topic.text));
}

static bool is_manifest(const struct expiry *e, const char *key, const struct series_object *o)
{
    struct snapshot_name name;
    return (o->kind == OBJECT_PARTIAL || o->kind == OBJECT_OLD_MANIFEST ||
            snapshot_parse_key(SNAPSHOT_FOLDER, key, &name)) &&
           !is_replaced(e, o) && !json_object_get(e->gone, key);
}

static int sort_cb(void *data, const struct store_entry *entry)
{
    struct sweep *s = data;
    struct expiry *e = s->e;
    struct series_object o = series_parse_key(entry->key);
    struct snapshot_name name;
    struct run_note_name note;
    bool is_abandoned = entry->modified > 0 && entry->modified < e->now - ABANDONED_MS;
    if (o.kind == OBJECT_PARTIAL && is_abandoned && !is_replaced(e, &o)) {
        int err = expiry_delete(e, entry->key);
        if (err == 0)
            json_object_set_new(e->gone, entry->key, json_true());
        else if (!is_refusal(err))
            return err;
    }
    if (is_manifest(e, entry->key, &o))
        add_object(s->manifests, entry->key, entry->bytes, entry->modified);
    else if (o.kind == OBJECT_OLD_NOTE || is_replaced(e, &o) || run_note_parse_key(entry->key, &note))
        add_object(s->leftovers, entry->key, entry->bytes, entry->modified);
    else if (o.kind == OBJECT_BATCHES || file_list_is_key(entry->key) ||
             snapshot_parse_key(SNAPSHOT_ACCESS_FOLDER, entry->key, &name))
        add_object(s->unlisted, entry->key, entry->bytes, entry->modified);
    return 0;
}

static int compare_cb(void *data, const struct store_entry *entry)
{
    const struct sweep *s = data;
    struct series_object o = series_parse_key(entry->key);
    bool is_new = is_manifest(s->e, entry->key, &o) && !json_object_get(s->manifests, entry->key);
    return is_new ? err_set(&s->e->a->err, ERR_BUSY, "a backup has run meanwhile") : 0;
}

// A run stores its snapshot last, so it has ended if there is one.
static int check_runs(const struct expiry *e)
{
    struct location_key alive;
    json_t *ended = json_object();
    for (size_t i = 0; i < e->snapshots.count; i++)
        json_object_set_new(ended, location_key("%" PRIu32, e->snapshots.names[i].run).text, json_true());
    int err = run_note_find(e->store, ended, &alive, &e->a->err);
    json_decref(ended);
    if (err == 0 && alive.text[0])
        return err_set(&e->a->err, ERR_BUSY,
                       "a backup is running, or was interrupted in the last six hours (%s)", alive.text);
    return err;
}

// ---- what is needed

static void keep_file(struct sweep *s, const char *key, bool is_of_newest)
{
    const json_t *file = is_of_newest ? json_object_get(s->unlisted, key) : NULL;
    time_ms stored = object_of(key, file).stored;
    if (stored > 0)
        strbuf_add(&s->needed, &stored, sizeof stored);
    json_object_del(s->unlisted, key);
}

// Frees the series, which may be NULL.
static int keep_files(struct sweep *s, const char *key, struct series *series, bool is_newest)
{
    if (!series)
        return 0;
    int err = series->damage
                  ? err_set(&s->e->a->err, ERR_CORRUPT, "%s: %s: %s", key, series->topic, series->damage)
                  : 0;
    for (size_t i = 0; i < json_array_size(series->lists); i++)
        keep_file(s, file_list_key(json_string_value(json_array_get(series->lists, i))).text, is_newest);
    for (partition_id i = 0; i < series->partitions_count; i++) {
        const struct series_partition *p = &series->partitions[i];
        for (size_t k = 0; k < p->files_count; k++)
            keep_file(s, series_file_key(series, i, &p->files[k]).text,
                      is_newest && p->files[k].end > p->live_start);
    }
    series_free(series);
    return err;
}

// A replaced partial manifest keeps no list, and counts again once the snapshots with its topic have expired.
// No run can go on from it then. So it needs no file, and taking it for damage would fail every expiry.
static int read_lone_manifest(struct sweep *s, const char *key)
{
    struct series *series;
    int err = series_read(s->e->store, key, &series, &s->e->a->err);
    if (err != 0)
        return err;
    if (series->damage_err != ERR_NOTFOUND)
        return keep_files(s, key, series, false);
    series_free(series);
    return 0;
}

static int read_manifest(struct sweep *s, struct object manifest, bool is_newest)
{
    const struct expiry *e = s->e;
    struct snapshot_name name = {.bytes = (uint64_t)manifest.bytes};
    struct snapshot snapshot;
    struct series *series;
    if (!snapshot_parse_key(SNAPSHOT_FOLDER, manifest.key, &name))
        return read_lone_manifest(s, manifest.key);
    json_object_del(s->unlisted, snapshot_key(SNAPSHOT_ACCESS_FOLDER, &name).text);
    int err = snapshot_open(&snapshot, e->store, &name, &e->a->err);
    snapshot_share_lists(&snapshot, e->lists);
    for (void *it = json_object_iter(snapshot.topics); it && err == 0;
         it = json_object_iter_next(snapshot.topics, it))
        if ((err = snapshot_read_topic(&snapshot, json_object_iter_key(it), &series, &e->a->err)) == 0)
            err = keep_files(s, manifest.key, series, is_newest);
    snapshot_close(&snapshot);
    return err;
}

// The newest snapshot is the first of the manifests.
static int find_unlisted(struct sweep *s)
{
    const struct expiry *e = s->e;
    struct errmsg *why = &e->a->err;
    for (const struct snapshot_name *n = e->snapshots.names; n < e->snapshots.names + e->snapshots.count; n++)
        if (!json_object_get(e->gone, snapshot_key(SNAPSHOT_FOLDER, n).text))
            add_object(s->manifests, snapshot_key(SNAPSHOT_FOLDER, n).text, n->bytes, 0);
    int err = store_list(e->store, "", STORE_ALL, sort_cb, s, NULL, why);
    err = err != 0 ? err : check_runs(e);
    err = err != 0 ? err : store_list(e->store, "", STORE_ALL, compare_cb, s, NULL, why);
    for (void *it = json_object_iter(s->manifests); it && err == 0 && json_object_size(s->unlisted) > 0;
         it = json_object_iter_next(s->manifests, it))
        err = read_manifest(s, object_of(json_object_iter_key(it), json_object_iter_value(it)),
                            it == json_object_iter(s->manifests));
    if (err == ERR_CORRUPT)
        err_prefix(why, "no file is deleted until this manifest has expired or is removed");
    if (err == LOCATION_ARCHIVED)
        err_prefix(why,
                   "no file is deleted while a manifest that stays cannot be read, since it may need any");
    return err == ERR_NOTFOUND ? err_set(why, ERR_BUSY, "another command has removed a manifest meanwhile")
                               : err;
}

// ---- deleting

static int compare_ages(const void *a, const void *b)
{
    const struct object *x = a, *y = b;
    return (x->stored > y->stored) - (x->stored < y->stored);
}

// The oldest come first, and one without a key ends the array. Free it.
static struct object *sort_by_age(json_t *set)
{
    struct object *objects = mem_calloc(json_object_size(set) + 1, sizeof *objects), *next = objects;
    for (void *it = json_object_iter(set); it; it = json_object_iter_next(set, it))
        *next++ = object_of(json_object_iter_key(it), json_object_iter_value(it));
    qsort(objects, json_object_size(set), sizeof *objects, compare_ages);
    return objects;
}

static int delete_object(struct sweep *s, const struct object *o)
{
    int err = expiry_delete(s->e, o->key);
    s->has_met_lock |= err == ERR_BUSY;
    if (err == 0 && o->stored > s->youngest_deleted)
        s->youngest_deleted = o->stored;
    return err;
}

static int delete_unlisted(struct sweep *s)
{
    struct expiry *e = s->e;
    struct object *files = sort_by_age(s->unlisted);
    int err = 0;
    for (const struct object *file = files; err == 0 && file->key; file++) {
        if (location_is_young(file->stored, e->now)) {
            e->young_files++;
            e->young_bytes += file->bytes;
        } else if ((err = delete_object(s, file)) == 0) {
            e->files++;
            e->bytes += file->bytes;
        } else if (err == ERR_BUSY) {
            e->locked_files++;
            err = 0;
        }
    }
    mem_free(files);
    return err;
}

// A locked bucket has those of all runs within the lock's time, and they harm nothing.
static int delete_leftovers(struct sweep *s)
{
    struct object *all = sort_by_age(s->leftovers);
    int err = 0, refusals = 0;
    for (const struct object *o = all; o->key && refusals < REFUSALS_MAX; o++) {
        if (location_is_young(o->stored, s->e->now))
            continue;
        if ((err = delete_object(s, o)) != 0 && !is_refusal(err))
            break;
        refusals = err != 0 ? refusals + 1 : 0;
    }
    mem_free(all);
    return is_refusal(err) ? 0 : err;
}

// A lock counts from the upload. A bucket that refuses deletes does not tell for how long, but the lock of
// what is older than a deleted object has ended too.
static void count_unprotected(const struct sweep *s)
{
    struct expiry *e = s->e;
    e->unlocked_at = s->has_met_lock || e->locked_snapshots > 0 ? s->youngest_deleted : 0;
    const time_ms *stored = (const void *)s->needed.data;
    for (size_t i = 0; i < s->needed.len / sizeof *stored; i++)
        e->unprotected_files += stored[i] <= e->unlocked_at;
}

int expiry_delete_files(struct expiry *e)
{
    struct sweep s = {
        .e = e, .manifests = json_object(), .unlisted = json_object(), .leftovers = json_object()};
    int err = find_unlisted(&s);
    if (err == ERR_BUSY) {
        (void)admin_refused(e->a, "warning: the files stay until a later expiry, since %s", e->a->err.text);
        err = 0;
    } else if (err == 0 && (err = delete_unlisted(&s)) == 0 && (err = delete_leftovers(&s)) == 0) {
        count_unprotected(&s);
    }
    json_decref(s.manifests);
    json_decref(s.unlisted);
    json_decref(s.leftovers);
    strbuf_fini(&s.needed);
    return err;
}
