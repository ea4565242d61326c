// SPDX-License-Identifier: Apache-2.0
// Brings the series of one topic up to the moment of a snapshot, or begins a new one.
#include "core/metadata/mirror/mirror_configs.h"
#include "tools/kraft-admin/backup/archived.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"

#define SERIES_ATTEMPTS 3
#define QUIET_MS 2000   // a shorter run shows no progress
#define UNSAVED_MS 5000 // a partial manifest is due after this, or when the new bytes have doubled,
#define UNSAVED_BYTES_PER_ENTRY 10000 // unless it would be over a percent of the upload

// ---- files

static void show_progress(struct backup *b)
{
    progress_sample(&b->progress, b->counts.bytes);
    double share =
        b->offsets > 0 && b->offsets < b->offsets_total ? (double)b->offsets / (double)b->offsets_total : 1;
    double total = (double)b->counts.bytes / share;
    b->counts.bytes_total = total < (double)(INT64_MAX / 2) ? (int64_t)total : INT64_MAX / 2;
    if (b->progress.sampled_ms - b->progress.started_ms >= QUIET_MS)
        progress_draw(&b->progress, b->counts);
}

static bool is_partial_due(const struct topic_backup *t)
{
    int64_t unsaved = t->bytes - t->saved_bytes, entries = 0;
    if (unsaved < (int64_t)TRANSFER_BYTES / 2 ||
        (unsaved < t->saved_bytes && group_wall_ms() - t->saved_at < UNSAVED_MS))
        return false;
    for (int32_t i = 0; i < t->series->partitions_count; i++)
        entries += 1 + (int64_t)t->series->partitions[i].files_count;
    return unsaved >= entries * UNSAVED_BYTES_PER_ENTRY;
}

static struct location_key encode_partial(struct topic_backup *t, struct strbuf *out)
{
    time_ms now = group_wall_ms();
    t->saved_at = now > t->saved_at ? now : t->saved_at + 1;
    t->saved_bytes = t->bytes;
    json_array_clear(t->b->unsaved);
    series_encode(t->series, out);
    struct location_key key = series_partial_key(t->series, t->b->number, t->saved_at, t->b->note.run);
    json_array_append_new(t->partials, json_string(key.text));
    return key;
}

int backup_put_file(struct topic_backup *t, partition_id index, struct series_file file)
{
    struct backup *b = t->b;
    struct transfer *transfer = &b->transfers[b->filling];
    int err = run_note_renew(&b->note, &b->a->err);
    if (err != 0)
        return err;
    series_add_file(&t->series->partitions[index], file);
    struct location_key key = series_file_key(t->series, index, &file);
    json_array_append_new(b->unsaved, json_string(key.text));
    b->last_upload = key;
    transfer->len = file.bytes;
    if (is_partial_due(t))
        transfer->partial_key = encode_partial(t, &transfer->partial);
    transfer_start_put(transfer, b->store, key);
    b->filling = (b->filling + 1) % TRANSFERS;
    b->counts.bytes += file.bytes;
    b->offsets += file.end - file.base;
    show_progress(b);
    return transfer_wait(&b->transfers[b->filling], &b->a->err);
}

// After a failure, no run could use the files since the last partial manifest.
static int finish_puts(struct topic_backup *t, int status)
{
    struct errmsg why;
    struct strbuf text = {0};
    int err = 0;
    for (unsigned i = 0; i < TRANSFERS; i++) {
        int one = transfer_wait(&t->b->transfers[i], &why);
        err = one != 0 ? one : err;
    }
    if (err == 0 && status == ADMIN_OK && t->bytes > t->saved_bytes) {
        struct location_key key = encode_partial(t, &text);
        err = store_put_bytes(t->b->store, key.text, strbuf_slice(&text), NULL, &why);
    }
    strbuf_fini(&text);
    (void)location_delete(t->b->store, t->b->unsaved);
    json_array_clear(t->b->unsaved);
    show_progress(t->b);
    progress_clear(&t->b->progress);
    return err != 0 && status == ADMIN_OK ? admin_refused(t->b->a, "%s: %s", t->name, why.text) : status;
}

// ---- where to go on

static bool is_of_topic(const struct series *s, const struct live_topic *live)
{
    return uuid_equal(s->topic_id, live->id) && s->partitions_count <= live->partitions_count;
}

static void note_starts(const struct topic_backup *t)
{
    for (int32_t i = 0; i < t->series->partitions_count; i++) {
        struct series_partition *p = &t->series->partitions[i];
        log_offset start = t->live->partitions[i].start;
        start = start >= 0 ? start : p->live_start;
        p->live_start = start < p->next ? start : p->next;
    }
}

// Takes the last partial manifest since the topic's last snapshot whose files have all arrived. *out: NULL if
// none.
static int find_partial(struct topic_backup *t, struct file_listing *listing, struct series **out)
{
    json_t *sizes = listing->sizes;
    json_t *found = json_array();
    for (void *it = json_object_iter(sizes); it; it = json_object_iter_next(sizes, it)) {
        const char *key = json_object_iter_key(it);
        struct series_object o = series_parse_key(key);
        if (o.kind != OBJECT_PARTIAL)
            continue;
        json_array_append_new(t->partials, json_string(key));
        if (t->series ? o.snapshot > t->series->snapshot : o.number >= t->hidden_number)
            json_array_append_new(found,
                                  json_pack("{s:s, s:I}", "key", key, "written", (json_int_t)o.written));
    }
    admin_sort(found, "written");
    int err = 0;
    for (size_t i = json_array_size(found); err == 0 && !*out && i-- > 0;) {
        struct series *s;
        err = series_read(t->b->store, field_text(json_array_get(found, i), "key"), &s, &t->b->a->err);
        if (s && !s->damage && is_of_topic(s, t->live) && series_find_files(s, sizes, NULL) == 0 &&
            (err = archived_check_series(listing, s, NEEDED_LATER, &t->b->a->err)) == 0)
            *out = s;
        else
            series_free(s);
        err = err == ERR_NOTFOUND || err == LOCATION_ARCHIVED ? 0 : err;
    }
    json_decref(found);
    return err;
}

// An archived snapshot hides the numbers of its series, but can come back. A restore would then take one of
// them for newer than a series with a lower number. So their folders must tell the numbers.
static int list_files(struct topic_backup *t, struct file_listing *listing)
{
    int err = file_listing_add(listing, series_folder(t->name).text, &t->b->a->err);
    for (void *it = json_object_iter(listing->sizes); it && t->b->archive.has_archived;
         it = json_object_iter_next(listing->sizes, it)) {
        struct series_object o = series_parse_key(json_object_iter_key(it));
        if (o.kind != OBJECT_FOREIGN && o.number > t->hidden_number && o.number < SERIES_NUMBER_MAX)
            t->hidden_number = o.number;
    }
    return err;
}

// Also returns BACKUP_BROKEN.
static int check_files(const struct topic_backup *t, struct file_listing *listing)
{
    struct admin *a = t->b->a;
    int err = series_find_files(t->series, listing->sizes, &a->err);
    err = err != 0 ? err : archived_check_series(listing, t->series, NEEDED_LATER, &a->err);
    if (err == 0)
        return ADMIN_OK;
    err_prefix(&a->err, "%s", t->name);
    return location_is_damage(err) || err == LOCATION_ARCHIVED ? BACKUP_BROKEN : backup_status(a, err);
}

// Also returns BACKUP_BROKEN. A partial manifest is not trimmed, since no snapshot lists its files yet.
static int take_up(struct topic_backup *t)
{
    struct admin *a = t->b->a;
    struct series *s = t->series, *partial = NULL;
    struct file_listing listing = file_listing_new(t->b->store, backup_is_in_s3(a));
    int status = ADMIN_OK;
    if (json_object_get(t->b->archive.folders, t->name) &&
        (list_files(t, &listing) != 0 || find_partial(t, &listing, &partial) != 0)) {
        status = admin_refused(a, "%s: %s", t->name, a->err.text);
    } else if (partial) {
        partial->is_stored = s && s->number == partial->number;
        series_free(s);
        t->series = partial;
    } else if (s && s->damage) {
        status = err_set(&a->err, BACKUP_BROKEN, "%s: series %d cannot be read: %s", t->name, s->number,
                         s->damage);
    } else if (s && is_of_topic(s, t->live)) {
        note_starts(t);
        for (int32_t i = 0; i < s->partitions_count; i++) {
            series_trim(&s->partitions[i]);
            if (t->b->expires)
                series_shed(&s->partitions[i], t->compacted);
        }
        status = check_files(t, &listing);
    }
    if (status == ADMIN_OK && t->series)
        lapsed_lock_note_files(t, listing.times);
    file_listing_fini(&listing);
    return status;
}

// a->err says why the present one ends.
static void begin_series(struct topic_backup *t)
{
    int number = t->series ? t->series->number + t->series->is_stored : 1;
    number = number > t->hidden_number ? number : t->hidden_number + 1;
    if (t->series && t->series->is_stored)
        (void)admin_refused(t->b->a, "warning: %s. Series %d begins, and the older backup stays as it is",
                            t->b->a->err.text, number);
    series_free(t->series);
    t->series = series_new(t->name, number);
    t->series->topic_id = t->live->id;
    uint8_t bytes[sizeof t->series->id];
    do
        backup_random(bytes, sizeof bytes);
    while (!uuid_from_random(bytes, &t->series->id));
    backup_random(&t->id, sizeof t->id);
    t->records = t->bytes = t->saved_bytes = t->oldest_stored = 0;
    json_array_clear(t->missed);
}

// ---- the copy

static void drop_transient_configs(json_t *configs)
{
    for (void *it = json_object_iter(configs), *next; it; it = next) {
        next = json_object_iter_next(configs, it);
        if (mirror_config_is_transient(slice_str(json_object_iter_key(it))))
            json_object_del(configs, json_object_iter_key(it));
    }
}

static void replace(json_t **field, json_t *value)
{
    json_decref(*field);
    *field = value;
}

// Also returns BACKUP_BROKEN. `is_checked`: this run has compared the series with the leaders' logs.
static int add_to_series(struct topic_backup *t, json_t *own, json_t *defaults, bool is_checked)
{
    struct series *s = t->series;
    if (!is_of_topic(s, t->live))
        return err_set(&t->b->a->err, BACKUP_BROKEN, "%s is not the topic that was backed up under this name",
                       t->name);
    replace(&s->configs, json_incref(own));
    replace(&s->defaults, json_incref(defaults));
    replace(&s->groups, json_object());
    s->replication_factor = t->live->replication_factor;
    s->follows_cluster = t->live->follows_cluster;
    series_grow(s, t->live->partitions_count);
    t->state = TOPIC_COPIED;
    int status = ADMIN_OK;
    for (partition_id i = 0; status == ADMIN_OK && i < s->partitions_count; i++) {
        if (!is_checked || s->partitions[i].next != t->live->partitions[i].end)
            status = backup_fetch_partition(t, i);
        t->b->counts.partitions++;
    }
    note_starts(t);
    s->taken = t->b->moment.taken;
    return finish_puts(t, status);
}

int backup_copy_topic(struct topic_backup *t)
{
    struct admin *a = t->b->a;
    json_t *own = json_object(), *defaults = json_object();
    bool is_new = t->state == TOPIC_NEW;
    arena_reset(&a->arena);
    int status = backup_status(a, run_note_renew(&t->b->note, &a->err));
    status = status != ADMIN_OK ? status : live_topic_configs(a, t->live, own, defaults);
    t->compacted = live_topic_has_policy(defaults, "compact");
    t->delete_retention_ms = live_topic_limit(defaults, "delete.retention.ms");
    for (void *it = json_object_iter(own); it; it = json_object_iter_next(own, it))
        json_object_del(defaults, json_object_iter_key(it));
    drop_transient_configs(own);
    drop_transient_configs(defaults);
    if (json_equal(defaults, t->b->defaults))
        replace(&defaults, json_incref(t->b->defaults));
    replace(&t->b->defaults, json_incref(defaults));
    if (status == ADMIN_OK && is_new)
        status = take_up(t);
    if (status == ADMIN_OK)
        status = t->series ? add_to_series(t, own, defaults, !is_new) : BACKUP_BROKEN;
    for (int i = 0; status == BACKUP_BROKEN && i < SERIES_ATTEMPTS; i++) {
        begin_series(t);
        status = add_to_series(t, own, defaults, false);
    }
    if (status == BACKUP_BROKEN)
        status = admin_refused(a, "%s, while it was being read", a->err.text);
    prefetch_drop(t);
    json_decref(own);
    json_decref(defaults);
    return status;
}
