// SPDX-License-Identifier: Apache-2.0
// Locks and checks the directories of a Kafka node, surveys its logs and converts those that need it.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/base/unit_text.h"
#include "raft/kafka_quorum.h"
#include "storage/dir_file.h"
#include "storage/format/clean_mark.h"
#include "storage/format/manifest.h"
#include "storage/format/meta_properties.h"
#include "storage/layout.h"
#include "storage/dir/log_foreign.h"
#include "storage/log/log_tiered.h"
#include "storage/small_file.h"
#include "tools/kraft-format/adopt.h"

#define LOCK_NAME ".lock"
#define SPARE_BYTES (32U << 20) // left free, so that the server can start and accept records

static const struct finding_kind unusable = {FINDING_BLOCKER, "directory", NULL};
static const struct finding_kind running = {FINDING_BLOCKER, "running", "Stop the node first."};
static const struct finding_kind running_dry = {FINDING_NOTE, "running",
                                                "What it writes or compacts from now on was not checked."};
static const struct finding_kind unclean = {
    FINDING_WARNING, "unclean-stop",
    "Kraft recovers the logs at its start. It is safer to start Kafka once more and stop it with SIGTERM."};
static const struct finding_kind tiered = {
    FINDING_BLOCKER, "tiered-partition",
    "Kraft would keep them offline. Turn tiering off for their topics under Kafka first."};
static const struct finding_kind moving = {FINDING_WARNING, "future-replica",
                                           "Let Kafka finish the move between log directories first."};
static const struct finding_kind damaged = {
    FINDING_WARNING, "damaged-segment",
    "Old messages behind the damage cannot be converted. Kraft repairs the range from another replica, if "
    "there is one."};
static const struct finding_kind inconvertible = {
    FINDING_BLOCKER, "inconvertible",
    "The segment is unchanged. After a crash, start Kafka and stop it cleanly. Otherwise move the "
    "partition's "
    "directory away and let Kafka copy it from another replica, or, if none has them, delete the damaged "
    "records."};
static const struct finding_kind no_space = {FINDING_BLOCKER, "no-space",
                                             "Free some space, or convert one topic at a time with --topic."};

struct replica {
    const char *path;             // of its directory
    unsigned dir;                 // index of its log directory
    struct convert_survey survey; // what it needs
};

struct adoption {
    const struct adopt_options *o;
    const struct server_config *c;
    struct vfs *fs;
    struct findings *f;
    struct adopt_result *result;
    struct meta_dirs dirs;                 // the log directories come first
    struct vfs_file *locks[META_DIRS_MAX]; // NULL where none is held
    bool changed[META_DIRS_MAX];           // the directory's manifest is gone
    struct replica *replicas;              // sorted by path
    unsigned count, cap;
    unsigned listing; // the directory that is being listed
};

static bool is_blocked(const struct adoption *a)
{
    return a->f->totals[FINDING_BLOCKER] > 0;
}

static void begin(const struct adoption *a, const char *purpose, uint64_t bytes)
{
    if (a->o->begin)
        a->o->begin(a->o->convert.data, purpose, bytes);
}

// ---- the directories
// Returns false if they must not be read any further.
static bool check_identity(struct adoption *a)
{
    const struct server_config *c = a->c;
    struct errmsg why;
    int rc = meta_dirs_read(a->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, &a->dirs, &why);
    rc = rc ? rc : meta_dirs_check(&a->dirs, c->metadata_log_dir, c->id, NULL, &why);
    if (rc == ERR_NOTFOUND) // the server's advice is to format
        (void)err_set(&why, rc, "%s has no meta.properties, so no Kafka node has run there: check log.dirs",
                      c->metadata_log_dir);
    for (uint32_t i = 0; rc == 0 && i < a->dirs.count; i++)
        if (a->dirs.dirs[i].state == META_DIR_FAILED)
            rc = err_set(&why, ERR_IO, "%s", a->dirs.dirs[i].why.text);
    if (rc)
        findings_add(a->f, &unusable, NULL, "%s", why.text);
    return rc == 0;
}

// A dry run creates no lock file and does not keep the node from starting. Returns false if another process
// has the directories.
static bool take_locks(struct adoption *a)
{
    bool locked = true;
    for (uint32_t i = 0; i < a->dirs.count; i++) {
        const char *dir = a->dirs.dirs[i].path;
        char path[LAYOUT_PATH_BYTES];
        struct vfs_file *lock = NULL;
        if (a->dirs.dirs[i].state != META_DIR_FORMATTED ||
            (a->o->dry_run && !dir_file_exists(a->fs, dir, LOCK_NAME)))
            continue;
        int rc = layout_join(path, dir, LOCK_NAME) ? a->fs->ops->lock(a->fs, path, &lock) : ERR_TOO_LARGE;
        if (rc == ERR_LOCKED)
            findings_add(a->f, a->o->dry_run ? &running_dry : &running, dir, "The node is running");
        else if (rc && !a->o->dry_run)
            findings_add(a->f, &unusable, dir, "A directory cannot be locked: %s", err_text(rc));
        else if (rc == 0 && a->o->dry_run)
            vfs_file_unref(lock);
        else if (rc == 0)
            a->locks[i] = lock;
        a->result->in_use |= rc == ERR_LOCKED;
        locked = locked && rc == 0;
    }
    return locked || a->o->dry_run;
}

static void check_metadata_log(struct adoption *a)
{
    struct errmsg why;
    if (a->c->is_controller && kafka_quorum_check(a->fs, a->c->metadata_log_dir, &why) != 0)
        findings_add(a->f, &unusable, NULL, "%s", why.text);
}

static bool is_selected(const struct adopt_options *o, const char *topic)
{
    for (unsigned i = 0; i < o->topics_count; i++)
        if (strcmp(o->topics[i], topic) == 0)
            return true;
    return o->topics_count == 0;
}

static int add_replica_cb(void *data, const char *name, bool is_dir)
{
    struct adoption *a = data;
    char topic[250];
    partition_id partition;
    enum log_dir_kind kind;
    if (!is_dir || !log_dir_parse_name(name, topic, &partition, &kind) ||
        (kind != LOG_DIR_PARTITION && kind != LOG_DIR_FUTURE) || strcmp(topic, "__cluster_metadata") == 0)
        return 0;
    if (kind == LOG_DIR_FUTURE)
        findings_add(a->f, &moving, name, "Replicas are being moved between log directories");
    if (!is_selected(a->o, topic))
        return 0;
    if (a->count == a->cap) {
        a->cap = a->cap ? 2 * a->cap : 64;
        a->replicas = mem_realloc(a->replicas, a->cap * sizeof *a->replicas);
    }
    a->replicas[a->count++] = (struct replica){
        .path = arena_printf(&a->f->arena, "%s/%s", a->c->log_dirs[a->listing], name), .dir = a->listing};
    return 0;
}

static void note_tiered_cb(void *data, const char *name)
{
    findings_add(data, &tiered, name, "The oldest records of some partitions are only in remote storage");
}

static bool has_tiering(const struct adoption *a)
{
    bool tiering =
        slice_equal_str(config_values_get(&a->c->values, "remote.log.storage.system.enable"), "true");
    for (uint32_t i = 0; i < a->c->log_dirs_count; i++)
        tiering = tiering || log_tiered_was_enabled(a->fs, a->c->log_dirs[i]);
    return tiering;
}

static int check_log_dir(struct adoption *a, unsigned i, struct errmsg *msg)
{
    const char *dir = a->c->log_dirs[i];
    struct errmsg why;
    if (log_foreign_check_versions(a->fs, dir, &why) != 0)
        findings_add(a->f, &unusable, NULL, "%s", why.text);
    unsigned before = a->count;
    a->listing = i;
    int rc = a->fs->ops->list(a->fs, dir, add_replica_cb, a);
    if (rc == 0 && has_tiering(a))
        rc = log_tiered_list(a->fs, dir, note_tiered_cb, a->f);
    if (rc)
        return err_set(msg, rc, "cannot read %s: %s", dir, err_text(rc));
    if (!a->result->in_use && a->count > before && !dir_file_exists(a->fs, dir, CLEAN_MARK_NAME))
        findings_add(a->f, &unclean, dir, "The node was not stopped cleanly");
    (void)fprintf(a->o->out, "%s: %u partition%s\n", dir, a->count - before,
                  a->count - before == 1 ? "" : "s");
    return 0;
}

// ---- the logs
// If Kraft stopped last, its manifest has the sizes of the old segments.
static int before_change(struct adoption *a, const struct replica *r, struct errmsg *msg)
{
    const char *dir = a->c->log_dirs[r->dir];
    char path[LAYOUT_PATH_BYTES];
    if (a->changed[r->dir] || !layout_join(path, dir, MANIFEST_NAME))
        return 0;
    a->changed[r->dir] = true;
    int rc = small_file_remove(a->fs, path, msg);
    if (rc == 0 && (rc = a->fs->ops->sync_dir(a->fs, dir)) != 0)
        (void)err_set(msg, rc, "cannot sync %s: %s", dir, err_text(rc));
    return rc;
}

static int survey_replica(struct adoption *a, struct replica *r, struct errmsg *msg)
{
    int rc = log_convert_survey(&a->o->convert, r->path, &r->survey, msg);
    if (rc == 0 && r->survey.unfinished && !a->o->dry_run && !is_blocked(a)) {
        log_convert_survey_fini(&r->survey);
        rc = before_change(a, r, msg);
        rc = rc ? rc : log_convert_settle(a->fs, r->path, msg);
        rc = rc ? rc : log_convert_survey(&a->o->convert, r->path, &r->survey, msg);
    }
    if (rc == 0 && r->survey.damaged >= 0)
        findings_add(a->f, &damaged,
                     arena_printf(&a->f->arena, "%s/%020lld.log", r->path, (long long)r->survey.damaged),
                     "Segments have bytes that are not records");
    return rc == ERR_NOTFOUND && a->result->in_use ? 0 : rc;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(((const struct replica *)a)->path, ((const struct replica *)b)->path);
}

static int survey_all(struct adoption *a, struct errmsg *msg)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < a->c->log_dirs_count; i++)
        rc = a->dirs.dirs[i].state == META_DIR_FORMATTED ? check_log_dir(a, i, msg) : 0;
    if (rc || a->count == 0)
        return rc;
    qsort(a->replicas, a->count, sizeof *a->replicas, compare_paths);
    uint64_t bytes = 0;
    for (unsigned i = 0; i < a->count; i++)
        bytes += log_convert_size(a->fs, a->replicas[i].path);
    begin(a, "reading", bytes);
    for (unsigned i = 0; rc == 0 && i < a->count; i++)
        rc = survey_replica(a, &a->replicas[i], msg);
    return rc;
}

// A file system needs room for the growth of all its logs, and for one segment twice.
static void check_space(struct adoption *a)
{
    struct vfs_stat st[META_DIRS_MAX] = {{0}};
    for (uint32_t i = 0; i < a->c->log_dirs_count; i++)
        (void)a->fs->ops->stat(a->fs, a->c->log_dirs[i], &st[i]);
    for (uint32_t i = 0; i < a->c->log_dirs_count; i++) {
        uint64_t growth = 0, largest = 0, available, total;
        for (const struct replica *r = a->replicas; r && r < a->replicas + a->count; r++) {
            if (st[r->dir].fs != st[i].fs)
                continue;
            growth += r->survey.growth;
            largest = r->survey.largest > largest ? r->survey.largest : largest;
        }
        uint64_t needed = growth + largest + SPARE_BYTES;
        if (largest > 0 && a->fs->ops->space(a->fs, a->c->log_dirs[i], &available, &total) == 0 &&
            available < needed)
            findings_add(a->f, &no_space, a->c->log_dirs[i], "Converting needs %s, but the free space is %s",
                         units_bytes((int64_t)needed).text, units_bytes((int64_t)available).text);
    }
}

static int convert_replica(struct adoption *a, const struct replica *r, struct errmsg *msg)
{
    const struct convert_survey *s = &r->survey;
    int rc = a->o->dry_run ? 0 : before_change(a, r, msg);
    for (unsigned i = 0; rc == 0 && i < s->count; i++) {
        rc = log_convert_segment(&a->o->convert, r->path, &s->segments[i], a->o->dry_run, msg);
        // A running node deletes segments and appends to the last.
        if (a->result->in_use &&
            (rc == ERR_NOTFOUND || (rc == ERR_CORRUPT && s->segments[i].end == INT64_MAX)))
            rc = 0;
    }
    if (rc == ERR_CORRUPT || rc == ERR_TOO_LARGE) {
        findings_add(a->f, &inconvertible, NULL, "Cannot convert %s", msg->text);
        return 0;
    }
    if (rc)
        return rc;
    a->result->partitions++;
    (void)fprintf(a->o->out, "%s: %s %u segment%s (old messages: %llu, segments too wide: %u)\n", r->path,
                  a->o->dry_run ? "would convert" : "converted", s->count, s->count == 1 ? "" : "s",
                  (unsigned long long)s->old_messages, s->wide);
    return 0;
}

static int convert_all(struct adoption *a, struct errmsg *msg)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < a->count; i++)
        bytes += a->replicas[i].survey.bytes;
    begin(a, a->o->dry_run ? "decoding" : "converting", bytes);
    int rc = 0;
    for (unsigned i = 0; rc == 0 && i < a->count; i++)
        rc = a->replicas[i].survey.count > 0 ? convert_replica(a, &a->replicas[i], msg) : 0;
    return rc;
}

static int run(struct adoption *a, struct errmsg *msg)
{
    if (!check_identity(a) || !take_locks(a))
        return 0;
    check_metadata_log(a);
    int rc = a->c->is_broker ? survey_all(a, msg) : 0;
    if (rc)
        return rc;
    check_space(a);
    return is_blocked(a) && !a->o->dry_run ? 0 : convert_all(a, msg);
}

int adopt_directories(const struct adopt_options *o, const struct server_config *c, struct findings *f,
                      struct adopt_result *result, struct errmsg *msg)
{
    struct adoption *a = mem_zalloc(sizeof *a);
    a->o = o;
    a->c = c;
    a->fs = o->convert.fs;
    a->f = f;
    a->result = result;
    *result = (struct adopt_result){0};
    int rc = run(a, msg);
    for (unsigned i = 0; i < a->count; i++)
        log_convert_survey_fini(&a->replicas[i].survey);
    for (unsigned i = 0; i < META_DIRS_MAX; i++)
        if (a->locks[i])
            vfs_file_unref(a->locks[i]);
    mem_free(a->replicas);
    mem_free(a);
    return rc;
}
