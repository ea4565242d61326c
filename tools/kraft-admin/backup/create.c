// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup create: takes a moment of the cluster, copies every topic up to it, and stores a
// snapshot.
//
// A trim, retention or compaction may remove a record of that moment before it is copied. The run then takes
// a later moment, and has only the little to add that has come since, which it reads at once (prefetch.c). A
// topic that fails is missing from the snapshot.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/topic_moves.h"

#define PASSES_MAX 10    // over all topics
#define MOMENTS_MAX 20   // before one pass
#define OWN_FILES_MAX 32 // that a snapshot lists itself; more are worth the requests for a file list

// ---- which topics

static void note_failure(struct backup *b, const char *topic, int status)
{
    b->status = status;
    json_array_append_new(b->lost, json_string(topic));
}

static int find_topic(struct admin *a, struct live_topic *t)
{
    int64_t since_ms = 0;
    int err;
    do {
        arena_reset(&a->arena);
        err = live_topic_find(a, t);
    } while (backup_may_pass(err) && err != ERR_NOTFOUND && admin_retry(a, &since_ms));
    return err == 0 ? ADMIN_OK : admin_failed(a, err);
}

// Appends those of the command line that exist.
static int select_topics(struct backup *b, json_t *names)
{
    json_t *typed;
    int status = names_select(b->a, NAMES_TOPIC, true, &typed);
    for (size_t i = 0; status == ADMIN_OK && i < json_array_size(typed); i++) {
        struct live_topic t = {.name = names_at(typed, i)};
        if (topic_name_is_internal(slice_str(t.name)))
            return admin_usage(b->a, "%s is internal. The backup of a topic has the offsets of its groups",
                               t.name);
        int one = find_topic(b->a, &t);
        if (one == ADMIN_OK)
            json_array_append_new(names, json_string(t.name));
        else
            note_failure(b, t.name, one);
        status = one == ADMIN_UNREACHABLE ? one : status;
        live_topic_fini(&t);
    }
    return status == ADMIN_OK && json_array_size(names) == 0 ? b->status : status;
}

static int compare_topics(const void *a, const void *b)
{
    return strcmp(((const struct topic_backup *)a)->name, ((const struct topic_backup *)b)->name);
}

// Gives each topic its part of the moment, and adds those that the run has not seen yet.
static int meet_topics(struct backup *b)
{
    size_t known = b->topics_count;
    json_t *names = json_array();
    b->topics = mem_realloc(b->topics, (known + b->moment.topics_count + 1) * sizeof *b->topics);
    for (size_t i = 0; i < known; i++)
        b->topics[i].live = NULL;
    for (size_t i = 0; i < b->moment.topics_count; i++) {
        struct topic_backup key = {.name = mem_strdup(b->moment.topics[i].name)};
        struct topic_backup *t = bsearch(&key, b->topics, known, sizeof key, compare_topics);
        if (t) {
            mem_free(key.name);
        } else {
            t = &b->topics[b->topics_count++];
            *t = (struct topic_backup){.b = b,
                                       .name = key.name,
                                       .id = b->note.run,
                                       .partials = json_array(),
                                       .missed = json_array()};
            json_array_append_new(names, json_string(t->name));
        }
        t->live = &b->moment.topics[i];
    }
    struct series **lists = mem_calloc(json_array_size(names) + 1, sizeof(struct series *));
    int status = archive_read(&b->archive, names, ARCHIVE_NEWEST, lists);
    for (size_t i = known; i < b->topics_count; i++) {
        b->topics[i].series = lists[i - known];
        b->topics[i].last_snapshot = lists[i - known] ? lists[i - known]->snapshot : 0;
    }
    qsort(b->topics, b->topics_count, sizeof *b->topics, compare_topics);
    mem_free(lists);
    json_decref(names);
    return status;
}

// ---- copying

static void count_work(struct backup *b, const struct topic_backup *t)
{
    for (int32_t i = 0; backup_includes(t) && i < t->live->partitions_count; i++) {
        const struct live_partition *p = &t->live->partitions[i];
        log_offset from = t->series && i < t->series->partitions_count ? t->series->partitions[i].next : 0;
        from = p->start > from ? p->start : from;
        b->offsets_total += p->end > from ? p->end - from : 0;
        b->counts.partitions_total++;
    }
}

// A topic that nobody has named may be deleted during the run. A later moment does without it.
static bool drop_if_deleted(struct topic_backup *t)
{
    struct admin *a = t->b->a;
    struct kp_metadata_response m;
    if (args_flag(&a->args, "topic") || admin_find_leaders(a, t->name, &m) != ERR_NOTFOUND)
        return false;
    (void)admin_refused(a, "note: %s was deleted, so the snapshot moves to a later moment", t->name);
    t->live = NULL;
    if (t->series) // it may end in a file that was not stored, so nothing may continue it
        backup_random(&t->series->topic_id, sizeof t->series->topic_id);
    return true;
}

// Topics that were overtaken come first, while the moment is fresh. Returns one that is overtaken now, or
// NULL.
static const char *copy_topics(struct backup *b)
{
    size_t *order = mem_calloc(b->topics_count + 1, sizeof *order), count = 0;
    const char *overtaken = NULL;
    for (int urgent = 1; urgent >= 0; urgent--)
        for (size_t i = 0; i < b->topics_count; i++)
            if (backup_includes(&b->topics[i]) && b->topics[i].was_overtaken == urgent)
                order[count++] = i;
    b->offsets_total = b->offsets;
    b->counts.partitions = b->counts.partitions_total = 0;
    for (size_t i = 0; i < count; i++)
        count_work(b, &b->topics[order[i]]);
    for (size_t i = 0; i < count; i++) {
        struct topic_backup *t = &b->topics[order[i]];
        int status = b->status == ADMIN_UNREACHABLE ? b->status : backup_copy_topic(t);
        if (status == ADMIN_REFUSED && drop_if_deleted(t)) {
            overtaken = t->name;
        } else if (status != ADMIN_OK) {
            t->state = TOPIC_FAILED;
            note_failure(b, t->name, status);
        } else if (t->state == TOPIC_OVERTAKEN) {
            t->was_overtaken = true;
            overtaken = t->name;
        }
    }
    mem_free(order);
    return overtaken;
}

// If all partitions of a topic are being moved, a restore would create it with a replica too many, or fail
// for lack of brokers. Commits wait during a moment, so the controller is asked only afterwards.
static void discount_moves(struct backup *b)
{
    struct live_topic *t = b->moment.topics, *end = t + b->moment.topics_count;
    while (t < end && !t->may_be_moving)
        t++;
    if (t == end)
        return;
    json_t *moves = topic_moves_read(b->a);
    if (!b->lacked_moves)
        topic_moves_warn_if_unknown(b->a, moves);
    b->lacked_moves |= !moves;
    for (; t < end; t++)
        if (t->may_be_moving)
            t->replication_factor = (int16_t)topic_moves_limit_factor(
                moves, slice_str(t->name), t->partitions_count, t->replication_factor);
    json_decref(moves);
}

static int take_moment(struct backup *b, const json_t *names)
{
    int status = moment_take(b->a, names, &b->moment);
    if (status != ADMIN_OK)
        return status;
    discount_moves(b);
    return meet_topics(b);
}

// A moment that is overtaken even before its records are in memory is not worth a pass, so another follows.
static int take_later_moment(struct backup *b, const json_t *names)
{
    int status = take_moment(b, names);
    for (int i = 1; status == ADMIN_OK && !prefetch_moment(b) && i < MOMENTS_MAX; i++) {
        moment_rest(&b->moment);
        prefetch_ahead(b);
        status = take_moment(b, names);
    }
    return status;
}

static int copy_cluster(struct backup *b, const json_t *names)
{
    const char *overtaken = "";
    b->progress = progress_begin();
    progress_sample(&b->progress, 0);
    for (int i = 0; overtaken && i < PASSES_MAX && b->status != ADMIN_UNREACHABLE; i++) {
        json_object_clear(b->access);
        json_object_clear(b->left_out);
        json_object_clear(b->failed);
        access_read(b->a, names, b->access, b->left_out, b->failed, &b->survey);
        int status = i == 0 ? take_moment(b, names) : take_later_moment(b, names);
        if (status != ADMIN_OK)
            return status;
        if (b->moment.topics_count == 0)
            return admin_refused(b->a, "the cluster has no topic, or none that this user may describe");
        overtaken = copy_topics(b);
    }
    if (overtaken)
        backup_note(b->failed,
                    MAY_BE_TORN
                    ", since %s removes records faster than they are copied. Run the backup nearer to "
                    "the brokers, or let the topic keep its records longer",
                    overtaken);
    json_object_update(b->left_out, b->moment.left_out);
    json_object_update(b->failed, b->moment.failed);
    return ADMIN_OK;
}

// ---- the snapshot

// One line serves a topic, since an application that trims leaves a gap in each partition for each run.
static void warn_of_missed(const struct topic_backup *run)
{
    const json_t *range = json_array_get(run->missed, 0);
    int64_t others = (int64_t)json_array_size(run->missed) - 1;
    if (range)
        (void)admin_refused(
            run->b->a,
            "warning: %s-%lld: offsets %lld to %lld were deleted before a backup had them%s. The "
            "backup keeps its older records",
            run->name, field_number(range, "partition"), field_number(range, "from"),
            field_number(range, "to"),
            others > 0 ? arena_printf(&run->b->a->arena, ", as in %s of the topic",
                                      units_count(others, "more range").text)
                       : "");
}

static json_t *selection_of(const struct backup *b)
{
    json_t *selection = json_array();
    int next = 0;
    for (const char *typed; (typed = args_each(&b->a->args, "topic", &next));)
        json_array_append_new(selection, admin_text(slice_str(typed)));
    admin_sort(selection, NULL);
    return selection;
}

// Takes over `selection`.
static json_t *head_of(const struct backup *b, json_t *selection)
{
    json_t *failed = backup_add_keys(json_array(), b->failed);
    for (size_t i = 0; i < json_array_size(b->lost); i++)
        json_array_append_new(failed, json_sprintf("%s " NOT_BACKED_UP, names_at(b->lost, i)));
    return json_pack("{s:o, s:O, s:o, s:o, s:o}", "cluster_id",
                     admin_text(slice_str(b->a->client->cluster_id)), "features", b->features, "selection",
                     selection, "left_out", backup_add_keys(json_array(), b->left_out), "failed", failed);
}

static int add_topic(struct snapshot *snapshot, const struct topic_backup *t, json_t *rows)
{
    json_object_update(t->series->groups, json_object_get(t->b->moment.positions, t->name));
    positions_limit(t->series);
    warn_of_missed(t);
    int err = snapshot_add_topic(snapshot, t->series, &t->b->a->err);
    json_t *row = series_row(t->series);
    json_object_update_new(row, json_pack("{s:I, s:I, s:O, s:s}", "new_records", (json_int_t)t->records,
                                          "new_bytes", (json_int_t)t->bytes, "missed", t->missed, "snapshot",
                                          snapshot_label(&snapshot->name).text));
    json_array_append_new(rows, row);
    return err;
}

static int store_file_lists(const struct backup *b)
{
    const struct topic_backup *end = b->topics + b->topics_count;
    size_t own = 0;
    for (const struct topic_backup *t = b->topics; t < end; t++)
        own += backup_includes(t) ? file_list_count_own(t->series) : 0;
    if (own <= OWN_FILES_MAX)
        return 0;
    struct file_list_writer writer = {.store = b->store, .run = b->note.run};
    int err = 0;
    for (const struct topic_backup *t = b->topics; err == 0 && t < end; t++)
        err = backup_includes(t) ? file_list_add(&writer, t->series, &b->a->err) : 0;
    err = err != 0 ? err : file_list_flush(&writer, &b->a->err);
    file_list_writer_fini(&writer);
    return err;
}

// An expiry whose listing still lacks the new snapshot spares only young files. Those of a long or an
// interrupted run are not young, so their partial manifests stay until an expiry or a run sees the snapshot.
static void spare_partials(const struct topic_backup *t)
{
    bool has_old_files = false;
    for (size_t i = 0; i < json_array_size(t->partials); i++) {
        struct series_object o = series_parse_key(names_at(t->partials, i));
        has_old_files |= o.snapshot > t->last_snapshot && o.written < group_wall_ms() - LOCATION_TRUSTED_MS;
    }
    for (size_t i = json_array_size(t->partials); has_old_files && i-- > 0;)
        if (series_parse_key(names_at(t->partials, i)).snapshot > t->last_snapshot)
            json_array_remove(t->partials, i);
}

static void remove_partials(const struct backup *b)
{
    for (const struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++) {
        spare_partials(t);
        if (backup_includes(t) && !location_delete(b->store, t->partials))
            return;
    }
}

// `rows` stays empty unless a snapshot was stored.
static int store_snapshot(struct backup *b, json_t *rows)
{
    struct snapshot snapshot;
    json_t *selection = selection_of(b);
    coverage_check(b, selection);
    archived_check_upload(b);
    snapshot_begin(&snapshot, b->store,
                   &(struct snapshot_name){.number = b->number, .taken = b->moment.taken, .run = b->note.run},
                   head_of(b, selection));
    int err = run_note_renew(&b->note, &b->a->err);
    err = err != 0 ? err : store_file_lists(b);
    for (size_t i = 0; err == 0 && i < b->topics_count; i++)
        if (backup_includes(&b->topics[i]))
            err = add_topic(&snapshot, &b->topics[i], rows);
    err = err != 0 ? err : run_note_renew(&b->note, &b->a->err);
    if (err == 0 && json_array_size(rows) > 0)
        err = snapshot_store(&snapshot, b->access, &b->a->err);
    if (snapshot.is_in_doubt && backup_is_in_s3(b->a))
        b->note.count = 0; // the notes stay, since the put may still take effect
    if (err == 0) {
        remove_partials(b);
        lapsed_lock_warn(b, &snapshot.name);
    } else {
        json_array_clear(rows);
    }
    snapshot_close(&snapshot);
    return backup_status(b->a, err);
}

// ---- the run

static int report(struct backup *b, json_t *rows)
{
    static const struct view view = {.columns = {{"TOPIC", "{topic}"},
                                                 {"SERIES", "{series}"},
                                                 {"NEW RECORDS", "{new_records}"},
                                                 {"RECORDS", "{records}"},
                                                 {"SIZE", "{bytes/size}"},
                                                 {"GROUPS", "{groups|-}"}}};
    struct admin *a = b->a;
    size_t lost = json_array_size(b->lost), count = lost + json_array_size(rows);
    for (void *it = json_object_iter(b->left_out); it; it = json_object_iter_next(b->left_out, it))
        (void)admin_refused(a, "warning: %s", json_object_iter_key(it));
    for (void *it = json_object_iter(b->failed); it; it = json_object_iter_next(b->failed, it))
        (void)admin_refused(a, "%s", json_object_iter_key(it));
    if (lost > 0)
        (void)admin_refused(a, "%zu of %zu topic%s %s not backed up; earlier backups are as they were", lost,
                            count, count == 1 ? "" : "s", lost == 1 ? "was" : "were");
    if (json_array_size(rows) > 0)
        (void)admin_print(a, json_incref(rows), &view);
    return b->status == ADMIN_OK && json_object_size(b->failed) > 0 ? ADMIN_REFUSED : b->status;
}

static int run(struct backup *b, const json_t *names)
{
    struct admin *a = b->a;
    const struct snapshot_list *earlier = &b->archive.snapshots;
    json_t *rows = json_array();
    b->note.store = b->store;
    backup_random(&b->note.run, sizeof b->note.run);
    int status = backup_status(a, run_note_renew(&b->note, &a->err));
    if (status == ADMIN_OK && (status = archive_open(&b->archive, a, b->store)) == ADMIN_OK) {
        b->number = earlier->count > 0 ? earlier->names[0].number + 1 : 1;
        b->expires = (int64_t)earlier->count < b->number - 1;
        status = feature_levels_read(a, b->features);
        status = status != ADMIN_OK ? status : copy_cluster(b, names);
    }
    for (unsigned i = 0; i < TRANSFERS; i++)
        transfer_fini(&b->transfers[i]);
    status = status != ADMIN_OK ? status : store_snapshot(b, rows);
    run_note_remove(&b->note);
    status = status != ADMIN_OK ? status : report(b, rows);
    if (status == ADMIN_OK && json_array_size(rows) > 0)
        backup_report(b, !names && json_object_size(b->left_out) == 0);
    json_decref(rows);
    return status;
}

// Takes no moment, since that holds back commits.
static int preview(struct backup *b, const json_t *names)
{
    struct kp_metadata_response m = {0};
    int status = archive_open(&b->archive, b->a, b->store);
    if (status != ADMIN_OK ||
        (!names && (status = admin_report(b->a, admin_metadata(b->a, ADMIN_NEEDED, NULL, &m))) != ADMIN_OK))
        return status;
    int64_t topics = (int64_t)json_array_size(names);
    for (int32_t i = 0; i < m.topics_count; i++)
        topics += !topic_name_is_internal(m.topics[i].name);
    if (topics == 0)
        return admin_refused(b->a, "the cluster has no topic, or none that this user may describe");
    (void)dry_run_would(b->a, "store a snapshot of %s in %s, which has %s", units_count(topics, "topic").text,
                        store_location(b->store),
                        units_count((int64_t)b->archive.snapshots.count, "snapshot").text);
    return b->status;
}

static void backup_fini(struct backup *b)
{
    for (size_t i = 0; i < b->topics_count; i++) {
        prefetch_drop(&b->topics[i]);
        series_free(b->topics[i].series);
        json_decref(b->topics[i].partials);
        json_decref(b->topics[i].missed);
        mem_free(b->topics[i].name);
    }
    mem_free(b->topics);
    moment_fini(&b->moment);
    archive_close(&b->archive);
    store_close(b->store);
    json_decref(b->defaults);
    json_decref(b->access);
    json_decref(b->features);
    json_decref(b->survey.existing);
    json_decref(b->survey.copies);
    json_decref(b->left_out);
    json_decref(b->failed);
    json_decref(b->lost);
    json_decref(b->unsaved);
}

int backup_create(struct admin *a)
{
    struct backup b = {.a = a,
                       .access = json_object(),
                       .features = json_object(),
                       .survey = {json_object(), json_object()},
                       .left_out = json_object(),
                       .failed = json_object(),
                       .lost = json_array(),
                       .unsaved = json_array()};
    json_t *names = args_flag(&a->args, "topic") ? json_array() : NULL;
    int status = backup_open_location(a, &b.store);
    status = status != ADMIN_OK ? status : admin_report(a, admin_connect(a, ADMIN_NEEDED));
    status = status != ADMIN_OK || !names ? status : select_topics(&b, names);
    if (status == ADMIN_OK)
        status = admin_is_dry(a) ? preview(&b, names) : run(&b, names);
    json_decref(names);
    backup_fini(&b);
    return status;
}
