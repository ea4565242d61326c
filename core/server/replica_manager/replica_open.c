// SPDX-License-Identifier: Apache-2.0
// At the start: opens the log directories, and has the logs in them opened.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/pools.h"
#include "core/config/values.h"
#include "core/server/request/limits.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/replica_recovery.h"
#include "storage/log/log_tiered.h"

static void report_offline(struct broker_env *env, struct log_dir *dir)
{
    struct uuid id = log_dir_id(dir);
    if (env->ops != NULL && env->ops->log_dir_offline != NULL) {
        env->ops->log_dir_offline(env->broker, &id);
    }
}

static void dir_offline(void *data, struct log_dir *dir, const char *reason)
{
    struct replica_manager *m = data;
    log_error(m->env->log, "log", "log directory is offline", "dir=%s reason=%s", log_dir_path(dir), reason);
    if (m->opened) { // else the start may yet fail and free whoever is told
        report_offline(m->env, dir);
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct log_dir *other = m->dirs[i].dir;
        if (other != NULL && other != dir && log_dir_lost_with(other, dir)) {
            log_dir_offline(other, "it is on the file system of %s, which could not be synced",
                            log_dir_path(dir));
        }
    }
}

static void space_changed(void *data, struct log_dir *dir)
{
    const struct replica_manager *m = data;
    struct broker_env *env = m->env;
    if (!log_dir_is_full(dir)) {
        log_info(env->log, "log", "the disk has room again", "dir=%s", log_dir_path(dir));
    }
    if (m->opened && env->ops != NULL && env->ops->log_dir_space_changed != NULL) {
        env->ops->log_dir_space_changed(env->broker);
    }
}

static void set_aside(void *data, struct log_dir *dir, const char *name, const char *reason)
{
    struct replica_manager *m = data;
    log_error(m->env->log, "log", "a directory was in the place of a log and was set aside",
              "dir=%s/%s reason=%s. " RESTORE_ADVICE, log_dir_path(dir), name, reason);
    atomic_store(&m->env->aside_changed, true);
}

static bool may_have_tiered_logs(const struct broker_env *env)
{
    const struct broker_settings *s = env->settings;
    bool tiering = false;
    if (s->config != NULL) {
        (void)config_read_bool(config_values_get(s->config, "remote.log.storage.system.enable"), &tiering);
    }
    for (unsigned i = 0; i < s->log_dirs_count && !tiering; i++) {
        tiering = log_tiered_was_enabled(env->vfs, s->log_dirs[i]);
    }
    return tiering;
}

static void run_syncs(void *data, unsigned count, void (*work)(void *work_data, unsigned index),
                      void *work_data)
{
    const struct replica_manager *m = data;
    node_run_parallel(m->env->node, "sync", count, work, work_data);
}

static int open_dir(struct replica_manager *m, unsigned i, struct errmsg *msg)
{
    const struct broker_settings *s = m->env->settings;
    struct log_dir_options opts = {.fs = m->env->vfs,
                                   .path = s->log_dirs[i],
                                   .files = m->files,
                                   .reserve_bytes = LOG_DIR_RESERVE_BYTES,
                                   .keep_free_bytes = LOG_DIR_KEEP_FREE_BYTES,
                                   .producers_budget = m->env->producers_budget,
                                   .tiering = may_have_tiered_logs(m->env),
                                   .offline = dir_offline,
                                   .space_changed = space_changed,
                                   .set_aside = set_aside,
                                   .run_parallel = run_syncs,
                                   .id = s->log_dir_ids[i],
                                   .data = m};
    m->dirs[i].id = s->log_dir_ids[i]; // known even where it cannot be used: what is in it is not gone
    int err = log_dir_open(&opts, &m->dirs[i].dir, msg);
    if (m->dirs[i].dir == NULL) {
        return err;
    }
    if (*log_dir_warning(m->dirs[i].dir)) {
        log_warn(m->env->log, "log", "log directory was changed or damaged since its last use",
                 "dir=%s reason=%s", s->log_dirs[i], log_dir_warning(m->dirs[i].dir));
    }
    if (log_dir_is_full(m->dirs[i].dir)) {
        log_error(
            m->env->log, "log",
            "the disk is full; released the reserve, and refusing produce requests until space is freed",
            "dir=%s", s->log_dirs[i]);
    }
    (void)log_dir_remove_pending(m->dirs[i].dir, NULL, NULL);
    return 0;
}

// The node cannot run without the directory of its metadata log. A voter needs only its lock.
static int check_metadata_dir(const struct replica_manager *m, struct errmsg *msg)
{
    const struct broker_settings *s = m->env->settings;
    for (unsigned i = 0; s->metadata_log_dir && i < m->dirs_count; i++) {
        bool is_usable = s->is_controller ? m->dirs[i].dir != NULL : replica_manager_dir_is_online(m, i);
        if (!is_usable && strcmp(s->log_dirs[i], s->metadata_log_dir) == 0)
            return err_set(msg, ERR_IO,
                           "the log directory %s cannot be used, and it holds the metadata log; remove the "
                           "cause that is logged above",
                           s->log_dirs[i]);
    }
    return 0;
}

int replica_dirs_open(struct replica_manager *m, struct errmsg *msg)
{
    const struct broker_settings *s = m->env->settings;
    m->dirs_count = s->log_dirs_count;
    m->dirs = m->env->dirs = mem_calloc(m->dirs_count, sizeof *m->dirs);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        m->dirs[i].files_pool = pool_create(m->env->node, POOL_FILES);
    }
    struct dir_outcome *outcomes = mem_calloc(m->dirs_count, sizeof *outcomes);
    // A directory that another process works on is never a reason to go on without it.
    const struct dir_outcome *locked = NULL;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        outcomes[i].err = locked ? ERR_LOCKED : open_dir(m, i, &outcomes[i].why);
        locked = !locked && outcomes[i].err == ERR_LOCKED ? &outcomes[i] : locked;
    }
    if (!locked) {
        replica_kept_open(m);
    }
    replica_recover_all(m,
                        outcomes); // even then: closing a directory writes the checkpoints of its open logs
    if (locked) {
        (void)err_set(msg, ERR_LOCKED, "%s", locked->why.text);
        mem_free(outcomes);
        return ERR_LOCKED;
    }
    unsigned online = 0;
    int first_error = 0;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct dir_outcome *o = &outcomes[i];
        if (o->err != 0) {
            log_error(m->env->log, "log", "log directory cannot be used", "dir=%s reason=%s", s->log_dirs[i],
                      o->why.text);
            first_error = first_error == 0 ? err_set(msg, o->err, "%s", o->why.text) : first_error;
        } else {
            online++;
        }
    }
    mem_free(outcomes);
    int err = online > 0 ? check_metadata_dir(m, msg) : first_error;
    for (unsigned i = 0; i < m->dirs_count && err == 0; i++) {
        if (m->dirs[i].dir != NULL && log_dir_is_offline(m->dirs[i].dir)) {
            report_offline(m->env, m->dirs[i].dir);
        }
    }
    return err;
}
