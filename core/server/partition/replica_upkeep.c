// SPDX-License-Identifier: Apache-2.0
// What is done from time to time: checkpoints, retention, rolling, flush.ms, removal of files.
//
// Each kind is a task that pauses for its interval after every run.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/cleaner.h"
#include "core/server/partition/remote_cache.h"
#include "core/server/partition/replica_aside.h"
#include "core/server/partition/fetch_session.h"
#include "core/server/partition/local_retention.h"
#include "core/server/partition/partition_tier.h"
#include "core/server/partition/replica_internal.h"
#include "core/server/partition/replica_retention.h"
#include "core/server/partition/scrubber.h"
#include "storage/log/log_prepare.h"

#define IDLE_FLUSH_LOOKS 10 // every so many seconds all partitions are looked at, where no topic has flush.ms
#define REMOVAL_EVERY_MS 1000  // how precisely file.delete.delay.ms is kept
#define SPACE_EVERY_MS 1000    // while a directory is full
#define REMOVAL_AGAIN_MS 10000 // after one that failed

// ---- removal --------------------------------------------------------------------------------------------

static void doom(struct replica_manager *m, struct doomed *d, int64_t delay_ms)
{
    d->due = node_clock(m->broker->node) + (mono_us)(delay_ms > 0 ? delay_ms : 0) * 1000;
    mutex_lock(&m->lock);
    d->next = m->doomed;
    m->doomed = d;
    mutex_unlock(&m->lock);
}

void replica_doom_segments(struct replica_manager *m, struct plog_doomed *files)
{
    struct doomed *d = mem_zalloc(sizeof *d);
    d->files = *files;
    *files = (struct plog_doomed){0};
    doom(m, d, d->files.delay_ms);
}

void replica_doom_directory(struct replica_manager *m, struct log_dir *dir, const char *topic,
                            partition_id partition, const char uuid_text[33], int64_t delay_ms)
{
    struct doomed *d = mem_zalloc(sizeof *d);
    d->dir = dir;
    d->topic = mem_strdup(topic);
    d->partition = partition;
    memcpy(d->uuid_text, uuid_text, sizeof d->uuid_text);
    doom(m, d, delay_ms);
}

// False: it has to be tried again.
static bool remove_doomed(struct doomed *d)
{
    if (d->dir == NULL) {
        plog_doomed_remove(&d->files);
        return true;
    }
    int err = log_dir_remove_deleted(d->dir, d->topic, d->partition, d->uuid_text, NULL);
    return err == 0 || err == ERR_NOTFOUND || log_dir_is_offline(d->dir);
}

void replica_doomed_free(struct doomed *d)
{
    mem_free(d->topic);
    mem_free(d);
}

static void remove_due(struct replica_manager *m)
{
    mono_us now = node_clock(m->broker->node);
    struct doomed *due = NULL;
    mutex_lock(&m->lock);
    for (struct doomed **at = &m->doomed; *at != NULL;) {
        struct doomed *d = *at;
        if (d->due > now) {
            at = &d->next;
        } else {
            *at = d->next;
            d->next = due;
            due = d;
        }
    }
    mutex_unlock(&m->lock);
    while (due != NULL) {
        struct doomed *d = due;
        due = d->next;
        if (remove_doomed(d)) {
            replica_doomed_free(d);
        } else {
            doom(m, d, REMOVAL_AGAIN_MS);
        }
    }
}

// ---- retention ------------------------------------------------------------------------------------------

void replica_retain(struct replica_manager *m, struct partition *p)
{
    time_ms now = node_wall(m->broker->node);
    struct wake_list wl = {.count = 0};
    struct plog_doomed files = {0};
    local_retention_run(p, &wl);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted) {
        (void)plog_roll_if_old_unlocking(p->log, now, &p->lock, NULL);
        plog_drop_idle_indexes(p->log);
        partition_note_damage_locked(p); // an earlier step may have loaded the log
        if (p->rules->log->cleanup_delete || partition_starts_remotely_locked(p)) {
            (void)replica_retention_step_locked(m, p, &files, &wl);
        }
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
    if (files.count > 0) {
        replica_doom_segments(m, &files);
    }
}

static void retain(void *data, struct partition *p)
{
    replica_retain(data, p);
}

static void work_retention(struct replica_manager *m)
{
    replica_manager_each(m, retain, m);
    replica_aside_changed(m); // by recovery, a deleted partition or an operator
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            (void)log_dir_reserve_restore(m->dirs[i].dir, NULL);
        }
    }
}

static void expire_producers(void *data, struct partition *p)
{
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted) {
        (void)plog_expire_producers(p->log, *(const time_ms *)data);
    }
    mutex_unlock(&p->lock);
}

static void work_producers(struct replica_manager *m)
{
    time_ms now = node_wall(m->broker->node);
    replica_manager_each(m, expire_producers, &now);
}

static void work_sessions(struct replica_manager *m)
{
    fetch_sessions_drop_idle(m->broker->sessions, node_clock(m->broker->node));
}

// ---- checkpoints and flush ------------------------------------------------------------------------------

static void work_high_watermarks(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            (void)log_dir_checkpoint_hw(m->dirs[i].dir, NULL); // a failure takes the directory offline
        }
    }
}

static void work_checkpoints(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            (void)log_dir_checkpoint(m->dirs[i].dir, NULL);
        }
    }
}

static bool removal_due(struct replica_manager *m)
{
    mutex_lock(&m->lock);
    bool any = m->doomed != NULL;
    mutex_unlock(&m->lock);
    return any;
}

static bool is_full(struct replica_manager *m, unsigned dir)
{
    return replica_manager_dir_is_online(m, dir) && log_dir_is_full(m->dirs[dir].dir);
}

static bool space_due(struct replica_manager *m)
{
    bool any = false;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        any |= is_full(m, i);
    }
    return any;
}

static void work_space(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (is_full(m, i)) {
            log_dir_review_space(m->dirs[i].dir);
        }
    }
}

static void work_flush(struct replica_manager *m)
{
    // Without flush.ms only rolled segments are still to be synced, which is in no hurry.
    bool sweep = atomic_exchange(&m->timed_flush, false) || ++m->flush_looks % IDLE_FLUSH_LOOKS == 0;
    for (struct replica_dir *d = m->dirs; d < m->dirs + m->dirs_count; d++) {
        if (d->dir == NULL) {
            continue;
        }
        write_behind_tick(d->write_behind);
        if (sweep) {
            flusher_sweep(d->flusher);
        }
    }
}

// ---- tasks ----------------------------------------------------------------------------------------------

struct upkeep_kind {
    int64_t every_ms;       // pause between two runs
    struct node_pool *pool; // NULL: on the loop
    void (*work)(struct replica_manager *m);
    bool (*due)(struct replica_manager *m); // is there anything to do? NULL: always. On the loop
};

struct upkeep {
    struct task_class class;
    struct task task;
    struct replica_manager *manager;
    struct upkeep_kind kind;
};

static struct task_next upkeep_step(struct task *t)
{
    struct upkeep *u = LIST_ENTRY(t, struct upkeep, task);
    u->kind.work(u->manager);
    return task_later((uint64_t)u->kind.every_ms);
}

static struct task_next upkeep_prepare(struct task *t)
{
    struct upkeep *u = LIST_ENTRY(t, struct upkeep, task);
    if (u->kind.due != NULL && !u->kind.due(u->manager)) {
        return task_later((uint64_t)u->kind.every_ms);
    }
    return u->kind.pool != NULL ? task_next(TASK_AGAIN) : upkeep_step(t);
}

static void upkeep_release(struct task *t)
{
    mem_free(LIST_ENTRY(t, struct upkeep, task));
}

static void upkeep_start(struct replica_manager *m, struct upkeep_kind kind)
{
    struct upkeep *u = mem_alloc(sizeof *u);
    kind.every_ms = kind.every_ms > 0 ? kind.every_ms : 1;
    *u = (struct upkeep){.manager = m, .kind = kind};
    task_class_init(
        &u->class, &m->scheduler,
        (struct task_class){
            .prepare = upkeep_prepare, .step = upkeep_step, .release = upkeep_release, .pool = kind.pool});
    task_wake_after(&u->class, &u->task, (uint64_t)kind.every_ms);
}

void replica_manager_start_upkeep(struct replica_manager *m)
{
    const struct broker_settings *s = &m->broker->settings;
    m->cleaner = cleaner_start(m);
    scrubber_start(m->scrubber);
    // Recovery points and log starts are written together, as often as the more frequent of the two asks.
    int64_t checkpoint_ms = s->log_start_checkpoint_ms < s->recovery_point_checkpoint_ms
                                ? s->log_start_checkpoint_ms
                                : s->recovery_point_checkpoint_ms;
    int64_t producers_ms = config_resolve_long(&(struct config_chain){.file = s->config}, CONFIG_KIND_BROKER,
                                               "producer.id.expiration.check.interval.ms");
    const struct upkeep_kind kinds[] = {
        {s->high_watermark_checkpoint_ms, m->broker->pool_short, work_high_watermarks, NULL},
        {checkpoint_ms, m->broker->pool_short, work_checkpoints, NULL},
        {s->log_retention_check_ms, m->broker->pool_long, work_retention, NULL},
        {producers_ms, m->broker->pool_long, work_producers, NULL},
        {FETCH_SESSION_IDLE_US / 2000, m->broker->pool_long, work_sessions, NULL},
        {s->flush_scheduler_ms > 0 && s->flush_scheduler_ms < 1000 ? s->flush_scheduler_ms : 1000, NULL,
         work_flush, NULL},
        {REMOVAL_EVERY_MS, m->broker->pool_long, remove_due, removal_due},
        {REPLICA_ASIDE_REVIEW_MS, m->broker->pool_long, replica_aside_review, replica_aside_review_due},
        {SPACE_EVERY_MS, m->broker->pool_short, work_space, space_due},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        upkeep_start(m, kinds[i]);
    }
    if (m->remote != NULL) {
        upkeep_start(m, (struct upkeep_kind){REMOTE_CACHE_REVIEW_MS, m->broker->pool_short,
                                             remote_cache_review, remote_cache_review_due});
    }
}

void replica_manager_stop_upkeep(struct replica_manager *m)
{
    scheduler_stop(&m->scheduler);
}
