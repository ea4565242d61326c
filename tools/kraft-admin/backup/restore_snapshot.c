// SPDX-License-Identifier: Apache-2.0
// Restores a snapshot: checks all its topics, restores them with their retention paused, and then lets the
// users in.
//
// Nothing changes unless the files are there, and the cluster accepts every topic and has room for them. So a
// restore into the wrong cluster revives no right, and leaves no topic in the way of a better attempt.
#include "core/base/mem.h"
#include "core/config/cleanup_pause.h"
#include "tools/kraft-admin/backup/restore.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/configs.h"

// Two snapshots of a series differ in their offsets and configs, so one must not finish the restore of the
// other.
static void mix_id(struct series *s, const struct snapshot_name *name)
{
    uint8_t bytes[sizeof s->id];
    memcpy(bytes, &s->id, sizeof bytes);
    for (size_t i = 0; i < sizeof name->run; i++)
        bytes[sizeof bytes - 1 - i] ^= (uint8_t)((name->run | 1) >> (8 * i));
    memcpy(&s->id, bytes, sizeof bytes);
}

// Sets series[i] to what the snapshot has of names[i], or leaves it NULL. Returns 0 or an error, with a->err.
static int read_topics(struct admin *a, struct snapshot *snapshot, const json_t *names,
                       struct series **series)
{
    int err = 0;
    for (size_t i = 0; err == 0 && i < json_array_size(names); i++) {
        err = snapshot_read_topic(snapshot, names_at(names, i), &series[i], &a->err);
        if (series[i] && !series[i]->damage) {
            series_narrow(series[i]);
            mix_id(series[i], &snapshot->name);
        }
    }
    return err;
}

// The restore of one snapshot.
struct plan {
    struct restore *r;
    struct snapshot snapshot;
    json_t *names;          // of the topics
    bool is_whole;          // the command names none
    struct series **series; // for each name
    json_t *access;
    struct errmsg access_failure; // empty if `access` was read
};

static int restore_topic(struct restore *r, const char *name, const struct series *s)
{
    if (!s)
        return admin_refused(
            r->a, "the snapshot has no topic %s. Choose another one from 'kraft-admin backup list'", name);
    if (!s->damage)
        return restore_series(r, s);
    if (r->pass == RESTORE_SNAPSHOT_CHECK)
        (void)admin_refused(r->a, "%s: %s. Restore this topic from another snapshot", name, s->damage);
    restore_add_row(r, s, NULL, "unreadable");
    r->lacks_data = true;
    if (r->gaps == RESTORE_GAPS_ACCEPTED)
        return ADMIN_OK;
    r->gaps = RESTORE_GAPS_FOUND;
    return ADMIN_REFUSED;
}

static int run_pass(const struct plan *p, enum restore_pass pass)
{
    struct restore *r = p->r;
    int status = ADMIN_OK;
    r->pass = pass;
    json_array_clear(r->rows);
    for (size_t i = 0; i < json_array_size(p->names) && status != ADMIN_UNREACHABLE; i++) {
        int one = restore_topic(r, names_at(p->names, i), p->series[i]);
        status = one != ADMIN_OK ? one : status;
    }
    status = restore_worse(status, restore_flush(r));
    for (size_t i = 0; i < json_array_size(r->rows); i++)
        json_object_set_new(json_array_get(r->rows, i), "snapshot",
                            json_string(snapshot_label(&p->snapshot.name).text));
    return status;
}

// What a run has failed in matters to single topics only if it may have torn or shortened them.
static void repeat_notes(struct restore *r, const struct snapshot *s, const json_t *names, bool is_whole)
{
    const char *note;
    if (is_whole && json_array_size(json_object_get(s->head, "selection")) > 0)
        (void)admin_refused(r->a, "warning: the snapshot has only the topics that its run named");
    for (size_t i = 0; (note = names_at(json_object_get(s->head, "left_out"), i)); i++)
        (void)admin_refused(r->a, "warning: the backup said: %s", note);
    for (size_t i = 0; (note = names_at(json_object_get(s->head, "failed"), i)); i++) {
        bool matters = is_whole || strstr(note, MAY_BE_TORN);
        for (size_t k = 0; !matters && k < json_array_size(names); k++)
            matters = strcmp(note, arena_printf(&r->a->arena, STILL_RESTORING, names_at(names, k))) == 0;
        (void)admin_refused(r->a, "%sthe snapshot is incomplete: %s%s", matters ? "" : "warning: ", note,
                            strstr(note, NOT_BACKED_UP) ? ". Transactions that wrote to it may be torn" : "");
        r->lacks_data |= matters;
    }
}

// ---- another snapshot

static bool has_files(const struct plan *p, struct snapshot *s)
{
    struct admin *a = p->r->a;
    json_t *names = p->is_whole ? backup_add_keys(json_array(), s->topics) : json_incref(p->names),
           *access = NULL;
    bool has = !p->is_whole || snapshot_read_access(s, &access, &a->err) == 0;
    for (size_t i = 0; has && i < json_array_size(names); i++) {
        struct series *series;
        has = snapshot_read_topic(s, names_at(names, i), &series, &a->err) == 0 && series && !series->damage;
        if (has)
            series_narrow(series);
        has = has && restore_files_check(p->r->files, series, &a->err) == 0;
        series_free(series);
    }
    json_decref(access);
    json_decref(names);
    return has;
}

static bool can_replace(const struct plan *p, struct snapshot *other)
{
    const struct snapshot *s = &p->snapshot;
    bool has_as_much =
        (!snapshot_is_limited(other) || snapshot_is_limited(s)) &&
        json_equal(json_object_get(other->head, "selection"), json_object_get(s->head, "selection"));
    return snapshot_is_complete(other) && (has_as_much || !p->is_whole) && has_files(p, other);
}

// Finds the last earlier snapshot that is complete and has its files. The label stays empty without one.
static int find_replacement(const struct plan *p, struct location_key *label)
{
    struct restore *r = p->r;
    struct snapshot_list list = {0};
    int status = backup_status(r->a, snapshot_list(r->store, &list, &r->a->err));
    for (size_t i = 0; status == ADMIN_OK && !label->text[0] && i < list.count; i++) {
        struct snapshot other;
        if (list.names[i].number > p->snapshot.name.number || list.names[i].run == p->snapshot.name.run)
            continue;
        if (snapshot_open(&other, r->store, &list.names[i], &r->a->err) == 0 && can_replace(p, &other))
            *label = snapshot_label(&other.name);
        snapshot_close(&other);
    }
    mem_free(list.names);
    return status;
}

// Its topics would be in the way of a better snapshot, so an incomplete one must be named by its own time.
static int refuse_incomplete(const struct plan *p)
{
    struct location_key other = {""};
    if (snapshot_is_complete(&p->snapshot) || p->r->gaps == RESTORE_GAPS_ACCEPTED)
        return ADMIN_OK;
    int status = find_replacement(p, &other);
    if (status != ADMIN_OK || !other.text[0])
        return status;
    return admin_refused(p->r->a, "take the last complete snapshot with --at %s, or this one with --at %s",
                         other.text, snapshot_label(&p->snapshot.name).text);
}

enum origin { OF_THIS_CLUSTER, OF_ANOTHER_BUT_FLAWED, OF_ANOTHER_AND_WHOLE };

// A snapshot that cannot be read, or that does not name its cluster, counts as one of this cluster.
static enum origin origin_of(const struct plan *p, const struct snapshot_name *name)
{
    struct snapshot s;
    enum origin origin = OF_THIS_CLUSTER;
    const char *cluster =
        snapshot_open(&s, p->r->store, name, &p->r->a->err) == 0 ? field_text(s.head, "cluster_id") : "";
    if (cluster[0] && strcmp(cluster, field_text(p->snapshot.head, "cluster_id")) != 0)
        origin = can_replace(p, &s) ? OF_ANOTHER_AND_WHOLE : OF_ANOTHER_BUT_FLAWED;
    snapshot_close(&s);
    return origin;
}

// If the schedule still runs when a lost cluster is replaced, the newest snapshot is of the nearly empty new
// cluster, and its restore succeeds. So a cluster that gets its own snapshot back is told of the lost one's.
// Each snapshot costs a round trip, so the others are read only if the oldest is of another cluster.
static void warn_of_predecessor(const struct plan *p)
{
    struct admin *a = p->r->a;
    const char *target = a->client->cluster_id;
    struct snapshot_list list = {0};
    if (!target || strcmp(target, field_text(p->snapshot.head, "cluster_id")) != 0)
        return;
    if (snapshot_list(p->r->store, &list, &a->err) == 0 && list.count > 1 &&
        origin_of(p, &list.names[list.count - 1]) != OF_THIS_CLUSTER) {
        size_t i = 0;
        while (i < list.count && origin_of(p, &list.names[i]) != OF_ANOTHER_AND_WHOLE)
            i++;
        (void)admin_refused(a,
                            "warning: the snapshot %s was taken of the cluster that it is restored into. The "
                            "location also has "
                            "snapshots of another cluster",
                            snapshot_label(&p->snapshot.name).text);
        if (i < list.count)
            (void)admin_refused(a,
                                "to restore the other cluster, take its last complete snapshot with --at %s",
                                snapshot_label(&list.names[i]).text);
    }
    mem_free(list.names);
}

// A location that is still being copied may have a snapshot before its files.
static void advise_on_gaps(const struct plan *p)
{
    struct admin *a = p->r->a;
    struct location_key other = {""};
    (void)find_replacement(p, &other);
    if (other.text[0])
        (void)admin_refused(a, "take the last snapshot that has all its files with --at %s", other.text);
    (void)admin_refused(a,
                        "if the location is still being copied, wait for that. To restore this snapshot "
                        "without what it lacks, use --at %s",
                        snapshot_label(&p->snapshot.name).text);
}

// After the next backup, '--at newest' no longer means the snapshot of an interrupted restore. The cluster
// does not tell which one that was, but it recognizes it.
void restore_name_snapshot(struct restore *r)
{
    struct admin *a = r->a;
    const char *topic = names_at(r->clash, 0), *name = names_at(r->clash, 1);
    struct snapshot_list list = {0};
    bool is_from = false;
    int err = snapshot_list(r->store, &list, &a->err);
    for (size_t i = 0; err == 0 && !is_from && i < list.count; i++) {
        struct snapshot s;
        struct series *series = NULL;
        if (snapshot_open(&s, r->store, &list.names[i], &a->err) == 0 &&
            snapshot_read_topic(&s, topic, &series, &a->err) == 0 && series && !series->damage) {
            mix_id(series, &s.name);
            err = restore_controller_recognize(a, name, series, &is_from);
        }
        if (is_from)
            (void)admin_refused(
                a,
                "an earlier restore has created %s. To continue that restore instead, repeat the "
                "command with --at %s",
                name, snapshot_label(&s.name).text);
        series_free(series);
        snapshot_close(&s);
    }
    mem_free(list.names);
}

// ---- the steps

// If gaps are accepted, the topics come back although the users cannot.
static int check_access(struct plan *p)
{
    int err = p->is_whole ? snapshot_read_access(&p->snapshot, &p->access, &p->access_failure) : 0;
    if (err == 0)
        p->access_failure = (struct errmsg){""};
    if (err == 0 || (location_is_damage(err) && p->r->gaps == RESTORE_GAPS_ACCEPTED))
        return ADMIN_OK;
    if (location_is_damage(err))
        p->r->gaps = RESTORE_GAPS_FOUND;
    return admin_refused(p->r->a, "%s", p->access_failure.text);
}

static int check_room(const struct restore *r)
{
    int status = restore_room_check(r->room);
    json_t *row;
    for (size_t i = 0; status != ADMIN_OK && (row = json_array_get(r->rows, i)); i++)
        if (strncmp(field_text(row, "result"), "would ", strlen("would ")) == 0)
            json_object_set_new(row, "result", json_string("refused"));
    return status;
}

// It names every obstacle, so that one run tells all that must change.
static int check(struct plan *p)
{
    int status = run_pass(p, RESTORE_SNAPSHOT_CHECK);
    if (status == ADMIN_UNREACHABLE)
        return status;
    int by_access = check_access(p), by_room = check_room(p->r);
    if (p->r->gaps == RESTORE_GAPS_FOUND)
        advise_on_gaps(p);
    status = status != ADMIN_OK ? status : by_access;
    return status != ADMIN_OK ? status : by_room;
}

// Nodes of 0.7.0 can pause only all topics.
static int pause_cluster(struct admin *a)
{
    int status =
        admin_report(a, configs_set(a, ADMIN_NEEDED, CONFIG_RESOURCE_BROKER, "", CLEANUP_PAUSED_KEY, "true"));
    (void)admin_refused(
        a, "%s",
        status == ADMIN_OK
            ? "retention and compaction are paused in the whole cluster. Check the topics, then run "
              "'kraft-admin cleanup resume'"
            : "nothing was restored, since retention cannot be paused. That needs alter-configs on the "
              "cluster; -c retention.ms=-1 -c retention.bytes=-1 does without it");
    return status;
}

static int carry_out(const struct plan *p)
{
    struct admin *a = p->r->a;
    bool pauses = p->r->has_retention && p->r->has_work;
    p->r->holds_cleanup = pauses && p->r->can_hold;
    int status = pauses && !p->r->can_hold ? pause_cluster(a) : ADMIN_OK;
    if (status != ADMIN_OK)
        return status;
    if (p->r->holds_cleanup)
        (void)admin_refused(
            a, "retention and compaction are paused in the restored topics. Check them, then run "
               "'kraft-admin cleanup resume'");
    status = run_pass(p, RESTORE_SNAPSHOT);
    if (status != ADMIN_OK && p->is_whole)
        (void)admin_refused(a,
                            "users, ACLs and quotas follow once all topics are restored. Go on with --at %s",
                            snapshot_label(&p->snapshot.name).text);
    return status == ADMIN_OK && p->access ? access_restore(a, p->access) : status;
}

static int restore_read(struct plan *p)
{
    struct admin *a = p->r->a;
    bool is_dry = args_flag(&a->args, "dry-run");
    repeat_notes(p->r, &p->snapshot, p->names, p->is_whole);
    if (p->is_whole && p->r->gaps != RESTORE_GAPS_ACCEPTED) // an exact time is a deliberate choice
        warn_of_predecessor(p);
    int status = p->is_whole ? refuse_incomplete(p) : ADMIN_OK;
    status = status != ADMIN_OK ? status : check(p);
    if (status != ADMIN_OK && !is_dry)
        (void)admin_refused(a, "nothing was restored");
    if (status == ADMIN_OK && p->is_whole) // a level cannot be lowered again, and concerns all topics
        status = feature_levels_restore(a, &p->snapshot);
    if (status == ADMIN_OK && !is_dry)
        status = carry_out(p);
    return status == ADMIN_OK && p->access_failure.text[0] ? admin_refused(a, "%s", p->access_failure.text)
                                                           : status;
}

static int restore_opened(struct plan *p)
{
    struct restore *r = p->r;
    r->files = restore_files_list(r->store, backup_is_in_s3(r->a), p->names);
    if (p->is_whole)
        backup_add_keys(p->names, p->snapshot.topics);
    if (strcmp(args_value(&r->a->args, "at"), snapshot_label(&p->snapshot.name).text) == 0)
        r->gaps = RESTORE_GAPS_ACCEPTED;
    size_t count = json_array_size(p->names);
    p->series = mem_calloc(count + 1, sizeof(struct series *));
    int status = backup_status(r->a, read_topics(r->a, &p->snapshot, p->names, p->series));
    status = status != ADMIN_OK ? status : restore_begin(r, p->series, count);
    status = status != ADMIN_OK ? status : restore_read(p);
    restore_end(r);
    for (size_t i = 0; i < count; i++)
        series_free(p->series[i]);
    mem_free(p->series);
    json_decref(p->access);
    return status;
}

int restore_snapshot(struct restore *r, json_t *names)
{
    struct plan p = {.r = r, .names = names, .is_whole = json_array_size(names) == 0};
    int status = backup_open_snapshot(r->a, r->store, names, &p.snapshot);
    status = status != ADMIN_OK ? status : restore_opened(&p);
    snapshot_close(&p.snapshot);
    return status;
}
