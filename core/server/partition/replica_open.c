// SPDX-License-Identifier: Apache-2.0
// At the start: opens the log directories and every log in them, recovering what was not stopped cleanly.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/values.h"
#include "core/server/request/limits.h"
#include "core/server/partition/replica_internal.h"
#include "storage/format/foreign.h"
#include "storage/log/log_foreign.h"
#include "storage/log/log_dir_losses.h"
#include "storage/log/log_future.h"
#include "core/server/partition/disk_stats.h"

#define METADATA_TOPIC "__cluster_metadata" // belongs to the quorum, not to us
#define FILES_THREADS 2 // of a directory: a roll may have to wait for a sync of its partition

static void report_offline(struct broker *b, struct log_dir *dir)
{
    struct uuid id = log_dir_id(dir);
    if (b->ops != NULL && b->ops->log_dir_offline != NULL) {
        b->ops->log_dir_offline(b, &id);
    }
}

static void dir_offline(void *data, struct log_dir *dir, const char *reason)
{
    struct replica_manager *m = data;
    log_error(m->broker->log, "log", "log directory is offline", "dir=%s reason=%s", log_dir_path(dir),
              reason);
    if (m->broker->replicas != NULL) { // else the start may yet fail and free whoever is told
        report_offline(m->broker, dir);
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct log_dir *other = m->dirs[i].dir;
        if (other != NULL && other != dir && log_dir_lost_with(other, dir)) {
            log_dir_offline(other, "it is on the file system of %s, which could not be synced",
                            log_dir_path(dir));
        }
    }
}

struct opening {
    struct replica_manager *m; // whose
    unsigned dir;              // index of the directory
    int err;                   // first error that concerns the whole directory
    struct errmsg *msg;        // its message
};

static void report_recovery(struct replica_manager *m, const struct log_dir_entry *e,
                            const struct plog_recovery *r)
{
    if (r->cut) {
        log_warn(m->broker->log, "log",
                 r->unreadable ? "truncated a corrupt log" : "truncated the torn tail of a log",
                 "log=%s segment=%lld position=%llu bytes=%llu batches_after=%u kept_as=%s end_offset=%lld",
                 e->name, (long long)r->cut_segment, (unsigned long long)r->cut_pos,
                 (unsigned long long)r->cut_bytes, r->batches_after, r->kept_as, (long long)r->end_offset);
    } else if (r->scanned) {
        log_info(m->broker->log, "log", "log recovered", "log=%s end_offset=%lld indexes_rebuilt=%u", e->name,
                 (long long)r->end_offset, r->indexes_rebuilt);
    }
    if (r->metadata_missing) {
        log_warn(m->broker->log, "log", "partition.metadata was missing", "log=%s", e->name);
    }
}

static int open_entry(void *data, const struct log_dir_entry *e)
{
    struct opening *o = data;
    struct replica_manager *m = o->m;
    struct uuid moved_topic;
    if (e->kind == LOG_DIR_FUTURE && log_dir_identify_future(m->dirs[o->dir].dir, e->name, &moved_topic)) {
        log_mover_note_interrupted(m->mover, o->dir, e->name, moved_topic, e->partition);
    }
    if (e->kind == LOG_DIR_HELD) {
        struct errmsg why;
        (void)foreign_error(&why, FOREIGN_TIERED, e->name);
        log_error(m->broker->log, "log", "the replica stays offline", "dir=%s reason=%s",
                  log_dir_path(m->dirs[o->dir].dir), why.text);
    }
    if (e->kind != LOG_DIR_PARTITION || strcmp(e->topic, METADATA_TOPIC) == 0) {
        return 0;
    }
    struct log_config defaults;
    log_config_defaults(&defaults);
    struct log_config *config = log_config_new(&defaults); // the image's configuration follows
    struct plog_recovery report = {0};
    struct plog_open_args args = {.topic = e->topic,
                                  .partition = e->partition,
                                  .topic_id = e->topic_id,
                                  .config = config,
                                  .existing = true,
                                  .clean = e->clean,
                                  .intact_below = -1,
                                  .report = &report};
    struct partition_log *log = NULL;
    struct errmsg why = {""};
    struct log_extent extent = disk_stats_extent(m->broker, o->dir, e->name);
    int err = plog_open(m->dirs[o->dir].dir, &args, &log, &why);
    disk_stats_recovered(m->broker, o->dir, extent);
    log_config_unref(config);
    if (err != 0) {
        if (report.cut) // the next start finds no trace of it
            report_recovery(m, e, &report);
        log_error(m->broker->log, "log", "log cannot be opened", "log=%s reason=%s", e->name, why.text);
        log_dir_offline(m->dirs[o->dir].dir, "%s: %s", e->name, why.text);
        return err;
    }
    report_recovery(m, e, &report);
    struct stored_log *s = mem_zalloc(sizeof *s);
    s->name = mem_strdup(e->name);
    s->log = log;
    s->dir = o->dir;
    s->twin = hmap_put(&m->stored, slice_str(s->name), s);
    if (s->twin != NULL) // a directory that was away is back: the image will tell which of them counts
        log_error(m->broker->log, "log", "partition is in two log directories", "log=%s dirs=%s,%s", e->name,
                  log_dir_path(m->dirs[s->twin->dir].dir), log_dir_path(m->dirs[o->dir].dir));
    (void)atomic_fetch_add(&m->dirs[o->dir].partitions, 1);
    return 0;
}

static bool may_have_tiered_logs(const struct broker *b)
{
    const struct broker_settings *s = &b->settings;
    bool tiering = false;
    if (s->config != NULL) {
        (void)config_read_bool(config_values_get(s->config, "remote.log.storage.system.enable"), &tiering);
    }
    for (unsigned i = 0; i < s->log_dirs_count && !tiering; i++) {
        tiering = log_foreign_had_tiering(b->vfs, s->log_dirs[i]);
    }
    return tiering;
}

static int open_dir(struct replica_manager *m, unsigned i, struct errmsg *msg)
{
    const struct broker_settings *s = &m->broker->settings;
    struct log_dir_options opts = {.fs = m->broker->vfs,
                                   .path = s->log_dirs[i],
                                   .files = m->files,
                                   .reserve_bytes = LOG_DIR_RESERVE_BYTES,
                                   .keep_free_bytes = LOG_DIR_KEEP_FREE_BYTES,
                                   .producers_budget = m->broker->budget[BUDGET_PRODUCERS],
                                   .tiering = may_have_tiered_logs(m->broker),
                                   .offline = dir_offline,
                                   .data = m};
    m->dirs[i].id = s->log_dir_ids[i]; // known even where it cannot be used: what is in it is not gone
    int err = log_dir_open(&opts, &m->dirs[i].dir, msg);
    if (m->dirs[i].dir == NULL) {
        return err;
    }
    if (*log_dir_warning(m->dirs[i].dir)) {
        log_warn(m->broker->log, "log", "log directory was changed or damaged since its last use",
                 "dir=%s reason=%s", s->log_dirs[i], log_dir_warning(m->dirs[i].dir));
    }
    if (log_dir_is_full(m->dirs[i].dir)) {
        log_error(
            m->broker->log, "log",
            "the disk is full; released the reserve, and refusing produce requests until space is freed",
            "dir=%s", s->log_dirs[i]);
    }
    log_dir_set_id(m->dirs[i].dir, s->log_dir_ids[i]);
    (void)log_dir_remove_doomed(m->dirs[i].dir, NULL, NULL);
    struct opening o = {.m = m, .dir = i, .msg = msg};
    err = log_dir_list(m->dirs[i].dir, open_entry, &o, msg);
    if (err != 0) { // checkpoints written now would lack the logs that were not opened
        log_dir_offline(m->dirs[i].dir, "%s", msg->text);
        return err;
    }
    log_dir_find_losses(m->dirs[i].dir);
    log_dir_loaded(m->dirs[i].dir);
    return 0;
}

int replica_dirs_open(struct replica_manager *m, struct errmsg *msg)
{
    const struct broker_settings *s = &m->broker->settings;
    m->dirs_count = s->log_dirs_count;
    m->dirs = mem_calloc(m->dirs_count, sizeof *m->dirs);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        m->dirs[i].files_pool = node_pool_create(m->broker->node, "files", FILES_THREADS);
        disk_stats_plan_recovery(m->broker, i);
    }
    unsigned online = 0;
    int first_error = 0;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct errmsg why = {""};
        int err = open_dir(m, i, &why);
        if (err == ERR_LOCKED) { // another process works on it: never a reason to go on without it
            return err_set(msg, err, "%s", why.text);
        }
        if (err != 0) {
            log_error(m->broker->log, "log", "log directory cannot be used", "dir=%s reason=%s",
                      s->log_dirs[i], why.text);
            first_error = first_error == 0 ? err_set(msg, err, "%s", why.text) : first_error;
        } else {
            online++;
        }
    }
    for (unsigned i = 0; i < m->dirs_count && online > 0; i++) {
        if (m->dirs[i].dir != NULL && log_dir_is_offline(m->dirs[i].dir)) {
            report_offline(m->broker, m->dirs[i].dir);
        }
    }
    return online > 0 ? 0 : first_error;
}
