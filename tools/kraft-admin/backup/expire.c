// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup expire: deletes old snapshots, and then the files that no manifest lists.
#include "tools/kraft-admin/backup/expire.h"

#include "core/base/mem.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/text/units.h"

// ---- snapshots

// `kinds` counts the snapshots that were seen so far, by a name for each kind.
static void count_kind(json_t *kinds, const char *name)
{
    json_object_set_new_nocheck(kinds, name,
                                json_integer(json_integer_value(json_object_get(kinds, name)) + 1));
}

// Reads all but the files of records.
static int check_snapshot(const struct expiry *e, struct snapshot *snapshot)
{
    json_t *access;
    int err = snapshot_read_access(snapshot, &access, &e->a->err);
    json_decref(access);
    err = err == ERR_LOGIN ? 0 : err; // a policy may hide the keys from an expiry
    for (void *it = json_object_iter(snapshot->topics); it && err == 0;
         it = json_object_iter_next(snapshot->topics, it)) {
        struct series *s;
        err = snapshot_read_topic(snapshot, json_object_iter_key(it), &s, &e->a->err);
        if (s && s->damage)
            err = err_set(&e->a->err, ERR_CORRUPT, "%s: %s", s->topic, s->damage);
        series_free(s);
    }
    if (location_is_damage(err) || err == LOCATION_ARCHIVED)
        (void)admin_refused(e->a, "warning: snapshot %s replaces no older one: %s",
                            snapshot_label(&snapshot->name).text, e->a->err.text);
    return err;
}

// Runs with other topics on their command lines are counted apart, and a failed one pushes out no complete
// one. Every cluster keeps its newest complete snapshot that can be read, and the newest such that is not
// limited. A newer one with an archived part stays too, since that can come back.
static int judge(const struct expiry *e, struct snapshot *s, json_t *kinds, bool *is_kept)
{
    struct arena *arena = &e->a->arena;
    const json_t *selection = json_object_get(s->head, "selection");
    struct strbuf name = {0};
    for (size_t i = 0; i < json_array_size(selection); i++)
        strbuf_printf(&name, "%s ", json_string_value(json_array_get(selection, i)));
    arena_reset(arena);
    const char *any = strbuf_text(&name), *complete = arena_printf(arena, "%s/", any);
    const char *of_cluster = arena_printf(arena, "%s/%s/", any, field_text(s->head, "cluster_id"));
    const char *as_good = snapshot_is_limited(s) ? of_cluster : arena_printf(arena, "%swhole", of_cluster);
    bool is_newest = snapshot_is_complete(s) && !json_object_get(kinds, as_good);
    int err = is_newest ? check_snapshot(e, s) : 0;
    bool is_good = snapshot_is_complete(s) && err == 0;
    *is_kept = (is_newest && !location_is_damage(err)) || s->name.taken >= e->keep_from ||
               json_integer_value(json_object_get(kinds, is_good ? complete : any)) < e->keep_last;
    count_kind(kinds, any);
    if (is_good) {
        count_kind(kinds, complete);
        count_kind(kinds, of_cluster);
        count_kind(kinds, as_good);
    }
    strbuf_fini(&name);
    return location_is_damage(err) || err == LOCATION_ARCHIVED ? 0 : err;
}

static void note_topics(const struct expiry *e, const struct snapshot *s)
{
    for (void *it = json_object_iter(s->topics); it; it = json_object_iter_next(s->topics, it))
        if (!json_object_get(e->last_numbers, json_object_iter_key(it)))
            json_object_set_new(e->last_numbers, json_object_iter_key(it), json_integer(s->name.number));
}

static int choose_snapshots(const struct expiry *e, bool *is_kept)
{
    json_t *kinds = json_object();
    int err = 0;
    for (size_t i = 0; err == 0 && i < e->snapshots.count; i++) {
        struct snapshot s;
        err = snapshot_open(&s, e->store, &e->snapshots.names[i], &e->a->err);
        snapshot_share_lists(&s, e->lists);
        if (err == LOCATION_ARCHIVED) // it may be the last one of a selection, or of a lost cluster
            is_kept[i] = true;
        if (err == LOCATION_ARCHIVED || err == ERR_NOTFOUND) // the latter by another expiry
            err = 0;
        else if (err == 0 || err == ERR_CORRUPT)
            err = judge(e, &s, kinds, &is_kept[i]);
        if (is_kept[i])
            note_topics(e, &s);
        snapshot_close(&s);
    }
    json_decref(kinds);
    return err;
}

static int expire_snapshots(struct expiry *e)
{
    bool *is_kept = mem_calloc(e->snapshots.count, sizeof *is_kept);
    int err = choose_snapshots(e, is_kept);
    for (size_t i = e->snapshots.count; err == 0 && i-- > 0;) {
        const struct snapshot_name *name = &e->snapshots.names[i];
        struct location_key key = snapshot_key(SNAPSHOT_FOLDER, name);
        if (is_kept[i])
            continue;
        if ((err = expiry_delete(e, key.text)) == 0) {
            json_object_set_new(e->gone, key.text, json_true());
            json_array_append_new(e->expired, json_string(snapshot_label(name).text));
        } else if (err == ERR_BUSY) {
            e->locked_snapshots++;
            err = 0;
        }
    }
    mem_free(is_kept);
    return err;
}

// ---- the command

static int read_options(struct expiry *e)
{
    struct args *args = &e->a->args;
    int64_t seconds;
    if (!args_flag(args, "keep-last") && !args_flag(args, "keep-within"))
        return admin_usage(e->a, "say what to keep, with --keep-last or --keep-within");
    if (!args_number(args, "keep-last", 1, INT32_MAX, 1, &e->keep_last) ||
        !args_number(args, "keep-within", 1, INT32_MAX, 0, &seconds))
        return admin_usage(e->a, "%s", args->error);
    const char *age = args_value(args, "keep-within");
    if (age && age[strspn(age, "0123456789")] == '\0') // days may be meant, and seconds would delete them all
        return admin_usage(e->a, "--keep-within needs a unit, as in %sd", age);
    e->keep_from = seconds > 0 ? e->now - seconds * 1000 : INT64_MAX;
    e->is_dry = args_flag(args, "dry-run");
    return ADMIN_OK;
}

static void explain(const struct expiry *e)
{
    if (e->young_files > 0)
        (void)admin_refused(
            e->a, "note: a later expiry takes %s (%s), since none goes in its first six hours",
            units_count(e->young_files, "unused file").text, units_bytes(e->young_bytes).text);
    if (e->locked_snapshots + e->locked_files > 0)
        (void)admin_refused(e->a, "note: the bucket's lock holds %s and %s, which a later expiry takes",
                            units_count(e->locked_snapshots, "old snapshot").text,
                            units_count(e->locked_files, "unused file").text);
    if (e->versions > 0)
        (void)admin_refused(e->a,
                            "warning: the bucket is versioned, so it keeps what was deleted. The space is "
                            "freed only by a lifecycle rule that expires noncurrent versions");
    if (e->unprotected_files > 0)
        (void)admin_refused(
            e->a,
            "warning: the bucket's lock has let an object go after %s, and the newest snapshot "
            "needs %s of that age or more. " LOCK_ADVICE,
            units_period(e->now - e->unlocked_at).text, units_count(e->unprotected_files, "file").text);
}

static void report(const struct expiry *e)
{
    static const struct view view = {
        .line = "{dry_run?would delete:deleted} {snapshots} snapshot{snapshots#} and {files} file{files#} "
                "({bytes/size}); {kept} snapshot{kept#} left"};
    json_int_t expired = (json_int_t)json_array_size(e->expired);
    explain(e);
    (void)admin_print(
        e->a,
        json_pack("{s:b, s:I, s:O, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "dry_run", e->is_dry,
                  "snapshots", expired, "expired", e->expired, "files", (json_int_t)e->files, "bytes",
                  (json_int_t)e->bytes, "kept", (json_int_t)e->snapshots.count - expired, "young_files",
                  (json_int_t)e->young_files, "locked_snapshots", (json_int_t)e->locked_snapshots,
                  "locked_files", (json_int_t)e->locked_files, "kept_versions", (json_int_t)e->versions,
                  "unprotected_files", (json_int_t)e->unprotected_files),
        &view);
}

int backup_expire(struct admin *a)
{
    struct expiry e = {.a = a,
                       .now = group_wall_ms(),
                       .expired = json_array(),
                       .gone = json_object(),
                       .last_numbers = json_object()};
    int status = read_options(&e);
    status = status != ADMIN_OK ? status : backup_open_location(a, &e.store);
    e.lists = file_list_reader_open(e.store);
    status = status != ADMIN_OK ? status : backup_find_snapshots(a, e.store, NULL, &e.snapshots);
    status = status != ADMIN_OK ? status : backup_status(a, expire_snapshots(&e));
    status = status != ADMIN_OK ? status : backup_status(a, expiry_delete_files(&e));
    if (status == ADMIN_OK || json_array_size(e.expired) > 0 || e.files > 0)
        report(&e);
    file_list_reader_release(e.lists);
    store_close(e.store);
    mem_free(e.snapshots.names);
    json_decref(e.expired);
    json_decref(e.gone);
    json_decref(e.last_numbers);
    return status;
}
