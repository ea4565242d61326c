// SPDX-License-Identifier: Apache-2.0
// What is done from time to time: checkpoints, retention, rolling, flush.ms, removal of files.
//
// Each kind is a task that pauses for its interval after every run.
#include "core/server/upkeep/upkeep.h"
#include "storage/journal/log_journal.h"
#include "storage/dir/log_synced.h"

#include <limits.h>
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/upkeep/cleaner.h"
#include "core/server/upkeep/tier/local_retention.h"
#include "core/server/upkeep/log_mover.h"
#include "core/server/upkeep/undo/removal_work.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/sync_points.h"
#include "core/server/upkeep/tier/tier_resyncer.h"
#include "storage/log/log_prepare.h"

#define IDLE_FLUSH_LOOKS 10 // every so many seconds all partitions are looked at, where no topic has flush.ms
#define REMOVAL_EVERY_MS 1000 // how precisely file.delete.delay.ms is kept
#define JOURNAL_FILES_EVERY_MS 1000
#define SPACE_EVERY_MS 1000          // while a directory is full, or a restore lacks room
#define FULL_RETENTION_EVERY_MS 5000 // while a directory is full
#define DESCRIPTORS_EVERY_MS 2000    // how soon connections get back the descriptors that logs have borrowed
#define IDLE_FILES_LOOKS 150         // a segment that is unused for this many looks is closed
#define REOPENED_LOOKS 30            // in which REOPENED_WARNING_FROM segments must be reopened for a warning
#define REOPENED_WARNING_FROM 100
#define REOPENED_WARNING_US 600000000

// ---- retention ------------------------------------------------------------------------------------------

void replica_retain(struct replica_manager *m, struct partition *p)
{
    time_ms now = node_wall(m->env->node);
    struct wake_list wl = {.count = 0};
    struct plog_pending_deletion files = {0};
    local_retention_run(p, &wl);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted) {
        (void)plog_roll_if_old_unlocking(p->log, now, &p->lock, NULL);
        plog_drop_idle_indexes(p->log);
        partition_note_damage_locked(p); // an earlier step may have loaded the log
        if (p->rules->log->cleanup_delete || partition_starts_remotely_locked(p)) {
            (void)replica_retention_step_locked(m, p, &files, &wl);
            (void)plog_note_start(p->log, &p->lock);
        }
    }
    struct pending_deletion *pending =
        files.count > 0 ? replica_defer_deletion_begin_locked(p, &files) : NULL;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
    if (pending != NULL) {
        replica_defer_deletion_finish(m, pending);
    }
}

static void retain(void *data, struct partition *p)
{
    replica_retain(data, p);
}

static void work_retention(struct replica_manager *m)
{
    replica_manager_each(m, retain, m);
    replica_kept_expiry_due(m);
    replica_aside_changed(m); // by recovery, a deleted partition or an operator
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            (void)log_dir_reserve_restore(m->dirs[i].dir, NULL);
        }
    }
}

static void retain_if_full(void *data, struct partition *p)
{
    const struct log_dir *dir = p->dir;
    if (dir != NULL && log_dir_is_full(dir)) {
        replica_retain(data, p);
    }
}

static void work_retention_for_space(struct replica_manager *m)
{
    replica_manager_each(m, retain_if_full, m);
}

// By a clock that has jumped days ahead, every producer would look silent, and its retry would be stored
// again. So the time is that of the other nodes. A broker that has just started knows none of them, and waits
// as the retention of a replicated partition does.
static void expire_producers(void *data, struct partition *p)
{
    struct replica_manager *m = data;
    mutex_lock(&p->lock);
    if (p->log != NULL && !p->deleted && plog_is_loaded(p->log) &&
        replica_retention_time(m, true, p->rules->log->producer_expiration_ms) != RETENTION_TIME_NONE) {
        (void)plog_expire_producers(p->log, node_wall(m->env->node) - replica_retention_clock_lead_ms(m));
    }
    mutex_unlock(&p->lock);
}

static void work_producers(struct replica_manager *m)
{
    replica_manager_each(m, expire_producers, m);
}

static bool remote_cache_due(struct replica_manager *m)
{
    return remote_cache_review_due(m->env->remote);
}

static void work_remote_cache(struct replica_manager *m)
{
    remote_cache_review(m->env->remote);
}

static void work_sessions(struct replica_manager *m)
{
    fetch_sessions_drop_idle(m->env->broker->sessions, node_clock(m->env->node));
}

// ---- tails ----------------------------------------------------------------------------------------------

static bool tails_due(struct replica_manager *m)
{
    return log_tails_charge(&m->env->tails);
}

static void work_tails(struct replica_manager *m)
{
    partitions_sweep_tails(&m->env->tails);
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

static bool sync_checkpoint_due(struct replica_manager *m)
{
    bool any = false;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        any |= replica_manager_dir_is_online(m, i) && log_synced_is_due(m->dirs[i].dir);
    }
    return any;
}

static void work_sync_checkpoint(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i)) {
            (void)log_synced_sync(m->dirs[i].dir, NULL); // a failure takes the directory offline
        }
    }
}

static void work_journal_files(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (replica_manager_dir_is_online(m, i) && log_journal_exists(m->dirs[i].dir)) {
            group_sync_ask(m->dirs[i].group_sync, GROUP_SYNC_CHECK);
        }
    }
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

static bool restore_waits(struct replica_manager *m)
{
    bool any = false;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        any |= copy_room_holds_up_restore(m->env, &m->dirs[i]);
    }
    return any;
}

static bool room_due(struct replica_manager *m)
{
    return space_due(m) || restore_waits(m);
}

static void yield_to_restore(void *data, struct partition *p)
{
    struct log_dir *dir = p->dir;
    struct wake_list wl = {.count = 0};
    if (dir != NULL && copy_room_holds_up_restore(p->env, replica_dir_of(p->env, dir))) {
        local_retention_yield(p, &wl);
    }
    wake_list_send(&wl);
}

static void work_space(struct replica_manager *m)
{
    if (restore_waits(m)) {
        replica_manager_each(m, yield_to_restore, NULL);
    }
    for (unsigned i = 0; i < m->dirs_count; i++) {
        if (is_full(m, i)) {
            log_dir_review_space(m->dirs[i].dir);
        }
    }
}

static void work_flush(struct replica_manager *m)
{
    // Without flush.ms only rolled segments are still to be synced, which is in no hurry.
    bool sweep = atomic_exchange(&m->timed_flush, false) ||
                 ++m->env->broker->upkeep->flush_looks % IDLE_FLUSH_LOOKS == 0;
    for (struct replica_dir *d = m->dirs; d < m->dirs + m->dirs_count; d++) {
        if (d->dir != NULL && sweep) {
            flusher_sweep(d->flusher);
        }
    }
}

static struct task_next write_behind_prepare(struct task *t)
{
    const struct replica_manager *m = LIST_ENTRY(t, struct upkeep, write_behind_task)->broker->replicas;
    unsigned pause_ms = UINT_MAX;
    for (struct replica_dir *d = m->dirs; d < m->dirs + m->dirs_count; d++) {
        unsigned ms = d->dir != NULL ? write_behind_tick(d->write_behind) : UINT_MAX;
        pause_ms = ms < pause_ms ? ms : pause_ms;
    }
    return task_later(pause_ms);
}

// ---- descriptors ----------------------------------------------------------------------------------------

static void work_descriptors(struct replica_manager *m)
{
    struct upkeep *u = m->env->broker->upkeep;
    unsigned look = ++u->descriptor_looks;
    if (look % IDLE_FILES_LOOKS == 0) {
        file_cache_close_idle(m->files);
    }
    u->files_reopened += file_cache_review(m->files);
    if (u->files_reopened >= REOPENED_WARNING_FROM &&
        log_limit_allow(&u->descriptor_warnings, node_clock(m->env->node), REOPENED_WARNING_US, 1, NULL)) {
        log_warn(
            m->env->log, "log", "too few file descriptors for the partitions in use; this slows them down",
            "open_segments=%u reopened=%u hint=\"raise the limit of open files (LimitNOFILE, ulimit -n)\"",
            file_cache_open(m->files), u->files_reopened);
    }
    if (look % REOPENED_LOOKS == 0) {
        u->files_reopened = 0;
    }
}

// ---- tasks ----------------------------------------------------------------------------------------------

struct chore_kind {
    int64_t every_ms;       // pause between two runs
    struct node_pool *pool; // NULL: on the loop
    void (*work)(struct replica_manager *m);
    bool (*due)(struct replica_manager *m); // is there anything to do? NULL: always. On the loop
};

struct chore {
    struct task_class class;
    struct task task;
    struct replica_manager *manager;
    struct chore_kind kind;
};

static struct task_next chore_step(struct task *t)
{
    struct chore *u = LIST_ENTRY(t, struct chore, task);
    u->kind.work(u->manager);
    return task_later((uint64_t)u->kind.every_ms);
}

static struct task_next chore_prepare(struct task *t)
{
    struct chore *u = LIST_ENTRY(t, struct chore, task);
    if (u->kind.due != NULL && !u->kind.due(u->manager)) {
        return task_later((uint64_t)u->kind.every_ms);
    }
    return u->kind.pool != NULL ? task_next(TASK_AGAIN) : chore_step(t);
}

static void chore_release(struct task *t)
{
    mem_free(LIST_ENTRY(t, struct chore, task));
}

static void chore_start(struct replica_manager *m, struct chore_kind kind)
{
    struct chore *u = mem_alloc(sizeof *u);
    kind.every_ms = kind.every_ms > 0 ? kind.every_ms : 1;
    *u = (struct chore){.manager = m, .kind = kind};
    task_class_init(
        &u->class, m->env->scheduler,
        (struct task_class){
            .prepare = chore_prepare, .step = chore_step, .release = chore_release, .pool = kind.pool});
    task_wake_after(&u->class, &u->task, (uint64_t)kind.every_ms);
}

static void start_cb(struct node_task *t)
{
    struct upkeep *u = LIST_ENTRY(t, struct upkeep, start_task);
    const struct broker *b = u->broker;
    const struct broker_settings *s = &b->settings;
    struct replica_manager *m = b->replicas;
    u->cleaner = cleaner_start(m);
    scrubber_start(u->scrubber);
    sync_points_start(m);
    task_class_init(&u->write_behind, &u->scheduler, (struct task_class){.prepare = write_behind_prepare});
    task_wake(&u->write_behind, &u->write_behind_task);
    // Recovery points and log starts are written together, as often as the more frequent of the two asks.
    int64_t checkpoint_ms = s->log_start_checkpoint_ms < s->recovery_point_checkpoint_ms
                                ? s->log_start_checkpoint_ms
                                : s->recovery_point_checkpoint_ms;
    int64_t producers_ms = config_resolve_long(&(struct config_chain){.file = s->config}, CONFIG_KIND_BROKER,
                                               "producer.id.expiration.check.interval.ms");
    const struct chore_kind kinds[] = {
        {s->high_watermark_checkpoint_ms, b->pool_short, work_high_watermarks, NULL},
        {checkpoint_ms, b->pool_short, work_checkpoints, NULL},
        {LOG_SYNCED_EVERY_MS, b->pool_short, work_sync_checkpoint, sync_checkpoint_due},
        {LOG_TAIL_SWEEP_MS, b->pool_short, work_tails, tails_due},
        {JOURNAL_FILES_EVERY_MS, NULL, work_journal_files, NULL},
        {s->log_retention_check_ms, b->pool_long, work_retention, NULL},
        {RETENTION_STORE_TIME_EVERY_MS, b->pool_long, replica_retention_store_time, NULL},
        {producers_ms, b->pool_long, work_producers, NULL},
        {FETCH_SESSION_IDLE_US / 2000, b->pool_long, work_sessions, NULL},
        {s->flush_scheduler_ms > 0 && s->flush_scheduler_ms < 1000 ? s->flush_scheduler_ms : 1000, NULL,
         work_flush, NULL},
        {REMOVAL_EVERY_MS, b->pool_long, replica_removal_run, replica_removal_due},
        {REPLICA_KEPT_REVIEW_MS, b->pool_long, replica_kept_review, replica_kept_review_due},
        {REPLICA_ASIDE_REVIEW_MS, b->pool_long, replica_aside_review, replica_aside_review_due},
        {SPACE_EVERY_MS, b->pool_short, work_space, room_due},
        {FULL_RETENTION_EVERY_MS, b->pool_long, work_retention_for_space, space_due},
        {DESCRIPTORS_EVERY_MS, b->pool_short, work_descriptors, NULL},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        chore_start(m, kinds[i]);
    }
    if (m->env->remote != NULL) {
        chore_start(m, (struct chore_kind){REMOTE_CACHE_REVIEW_MS, b->pool_short, work_remote_cache,
                                           remote_cache_due});
    }
}

// ---- life -----------------------------------------------------------------------------------------------

static void stop_cb(struct node_task *t)
{
    scheduler_stop(&LIST_ENTRY(t, struct upkeep, stop_task)->scheduler);
}

static void applied_cb(struct replica_observer *o, const struct image *image, const struct image_delta *delta)
{
    struct upkeep *u = LIST_ENTRY(o, struct upkeep, observer);
    shrink_checks_review(u, image);
    replica_start_planned_moves(u->broker->replicas, log_mover_move);
    if (!u->resumed) {
        u->resumed = true;
        replica_resume_moves(u->broker->replicas, log_mover_move);
    }
}

void upkeep_create(struct broker *b)
{
    struct upkeep *u = b->upkeep = mem_alloc(sizeof *u);
    *u = (struct upkeep){
        .broker = b, .start_task.run = start_cb, .stop_task.run = stop_cb, .observer.applied = applied_cb};
    scheduler_init(&u->scheduler, b->loops[0].requests.loop);
    b->env.scheduler = &u->scheduler;
    b->env.verify = verifier_add_locked;
    b->env.resync_from_tier = tier_resyncer_add_locked;
    u->mover = log_mover_create(b->replicas);
    verifier_init(&u->verifier, &b->env);
    shrink_checks_init(u);
    u->resyncer = tier_resyncer_create(b->replicas);
    u->scrubber = scrubber_create(b->replicas);
    u->removals = removal_work_create(b);
    replica_manager_observe(b->replicas, &u->observer);
}

void upkeep_start(struct broker *b)
{
    node_loop_post(b->upkeep->scheduler.loop, &b->upkeep->start_task);
}

void upkeep_stop(struct broker *b)
{
    for (struct replica_dir *d = b->replicas->dirs; d < b->replicas->dirs + b->replicas->dirs_count; d++) {
        if (d->dir != NULL) {
            flusher_stop(d->flusher);
        }
    }
    node_loop_post(b->upkeep->scheduler.loop, &b->upkeep->stop_task);
}

void upkeep_destroy(struct broker *b)
{
    struct upkeep *u = b->upkeep;
    b->env.ops = NULL; // abandoned work removes files, and no loop is left to hear of a failure
    scheduler_fini(&u->scheduler);
    cleaner_destroy(u->cleaner);
    scrubber_destroy(u->scrubber);
    removal_work_destroy(u->removals);
    log_mover_destroy(u->mover);
    tier_resyncer_destroy(u->resyncer);
    mem_free(u);
    b->upkeep = NULL;
}
