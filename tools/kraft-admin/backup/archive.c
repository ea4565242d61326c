// SPDX-License-Identifier: Apache-2.0
// Collects the series of topics from the snapshots and from the manifests of 0.5.0.
#include "core/base/mem.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/session/names.h"

// 0.5.0 numbers its series without a look at the snapshots. Two runs at once may each begin a series of the
// same log.
static bool are_rivals(const struct series *known, const struct series *s)
{
    return !known->damage && !s->damage && !uuid_equal(known->id, s->id) &&
           (s->snapshot == 0 || !uuid_equal(known->topic_id, s->topic_id));
}

// Takes over `s`. Snapshots come newest first, but 0.5.0 may have run after them.
static void add_series(struct archive *ar, struct series **at, struct series *s)
{
    bool compacted =
        live_topic_has_policy(s->configs, "compact") || live_topic_has_policy(s->defaults, "compact");
    json_decref(s->defaults); // only the restore of a snapshot needs them
    s->defaults = NULL;
    while (*at && (*at)->number > s->number)
        at = &(*at)->older;
    struct series *known = *at;
    if (!known || known->number < s->number) {
        s->older = known;
        *at = s;
        return;
    }
    bool is_ambiguous = known->is_ambiguous || are_rivals(known, s);
    if (s->damage)
        (void)admin_refused(ar->a, "warning: %s may lack the records of an earlier backup: %s", s->topic,
                            s->damage);
    ar->has_damage |= s->damage != NULL;
    if (s->snapshot == 0 && !known->damage && s->taken > known->taken) {
        s->older = known->older;
        known->older = NULL;
        *at = s;
        s = known;
    }
    (*at)->is_ambiguous = is_ambiguous;
    series_extend_back(*at, s, compacted);
    positions_limit(*at);
    series_free(s);
}

// One that cannot be read opens without topics.
static int open_snapshot(struct archive *ar, size_t index, struct snapshot *s)
{
    int err = snapshot_open(s, ar->store, &ar->snapshots.names[index], &ar->a->err);
    snapshot_share_lists(s, ar->lists);
    if (err == ERR_CORRUPT && !ar->has_damage)
        (void)admin_refused(ar->a, "warning: %s", ar->a->err.text);
    ar->has_damage |= err == ERR_CORRUPT;
    return location_is_damage(err) ? 0 : err;
}

int archive_open(struct archive *ar, struct admin *a, struct object_store *store)
{
    *ar = (struct archive){
        .a = a, .store = store, .folders = json_object(), .lists = file_list_reader_open(store)};
    int err = snapshot_list(store, &ar->snapshots, &a->err);
    return backup_status(a, err != 0 ? err : series_list_topics(store, ar->folders, &a->err));
}

void archive_close(struct archive *ar)
{
    mem_free(ar->snapshots.names);
    json_decref(ar->folders);
    file_list_reader_release(ar->lists);
}

int archive_list_topics(struct archive *ar, json_t *names)
{
    json_t *all = json_copy(ar->folders);
    int err = 0;
    for (size_t i = 0; err == 0 && i < ar->snapshots.count; i++) {
        struct snapshot s;
        err = open_snapshot(ar, i, &s);
        json_object_update_missing(all, s.topics);
        snapshot_close(&s);
    }
    backup_add_keys(names, all);
    json_decref(all);
    return backup_status(ar->a, err);
}

static int read_old_manifests(struct archive *ar, const char *topic, enum archive_depth depth,
                              struct series **list)
{
    json_t *folders = json_object();
    int err = location_list(ar->store, series_folder(topic).text, STORE_CHILDREN, folders, &ar->a->err);
    for (void *it = json_object_iter(folders); it && err == 0; it = json_object_iter_next(folders, it)) {
        struct location_key key = location_key("%smanifest.json", json_object_iter_key(it));
        struct series *s = NULL;
        if (series_parse_key(key.text).kind == OBJECT_OLD_MANIFEST)
            err = series_read(ar->store, key.text, &s, &ar->a->err);
        if (s)
            add_series(ar, list, s);
        ar->has_archived |= err == LOCATION_ARCHIVED;
        err = err == ERR_NOTFOUND || (err == LOCATION_ARCHIVED && depth == ARCHIVE_NEWEST) ? 0 : err;
    }
    json_decref(folders);
    return err;
}

// A run cannot wait for an archived list of files, so it ends that series as it does a damaged one.
static int read_topic(struct archive *ar, struct snapshot *snapshot, const char *topic,
                      enum archive_depth depth, struct series **out)
{
    int err = snapshot_read_topic(snapshot, topic, out, &ar->a->err);
    if (err != LOCATION_ARCHIVED || depth != ARCHIVE_NEWEST)
        return err;
    json_int_t number = json_integer_value(json_array_get(json_object_get(snapshot->topics, topic), 0));
    *out = series_new_damaged(topic, (int)number, err, ar->a->err.text);
    (*out)->snapshot = snapshot->name.number;
    return 0;
}

// A topic without a folder has no file to go on from, so a new one does not cost a look at every snapshot.
int archive_read(struct archive *ar, const json_t *names, enum archive_depth depth, struct series **lists)
{
    size_t count = json_array_size(names);
    bool wants_more = count > 0;
    int err = 0;
    for (size_t k = 0; err == 0 && wants_more && k < ar->snapshots.count; k++) {
        struct snapshot snapshot;
        err = open_snapshot(ar, k, &snapshot);
        if (err == LOCATION_ARCHIVED && depth == ARCHIVE_NEWEST) { // a run does without it, and those before
            (void)admin_refused(ar->a, "warning: the topics of snapshot %s are copied again: %s",
                                snapshot_label(&snapshot.name).text, ar->a->err.text);
            snapshot_close(&snapshot);
            ar->has_archived = true;
            return ADMIN_OK;
        }
        wants_more = depth == ARCHIVE_ALL;
        for (size_t i = 0; err == 0 && i < count; i++) {
            struct series *s = NULL;
            if (depth == ARCHIVE_ALL || !lists[i])
                err = read_topic(ar, &snapshot, names_at(names, i), depth, &s);
            if (s)
                add_series(ar, &lists[i], s);
            wants_more |= !lists[i] && json_object_get(ar->folders, names_at(names, i));
        }
        snapshot_close(&snapshot);
    }
    for (size_t i = 0; err == 0 && i < count; i++)
        if ((depth == ARCHIVE_ALL || !lists[i]) && json_object_get(ar->folders, names_at(names, i)))
            err = read_old_manifests(ar, names_at(names, i), depth, &lists[i]);
    for (size_t i = 0; depth == ARCHIVE_ALL && i < count; i++)
        for (struct series *s = lists[i]; s; s = s->older)
            series_count_listed(s);
    if (err == LOCATION_ARCHIVED)
        err_prefix(&ar->a->err, "without --at, a restore needs all snapshots");
    return backup_status(ar->a, err);
}
