// SPDX-License-Identifier: Apache-2.0
// Group commit: the appends of many partitions that wait for the disk are made durable together.
//
// One job at a time runs on the short pool. It takes all partitions that want a flush, syncs them (each file
// where there are few, the whole file system where there are many), and wakes those who wait. What comes
// meanwhile is collected for the next round.
#include "core/base/mem.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/replica_internal.h"
#include "core/server/partition/disk_stats.h"

#define SYNC_ALL_FROM                                                                                        \
    8 // as many dirty logs in one directory are cheaper to sync with one call for the file system

void replica_manager_want_flush(struct replica_manager *m, struct partition *p)
{
    bool start = false;
    mutex_lock(&m->flush_lock);
    if (!list_is_linked(&p->flush_link)) {
        list_add_tail(&m->flush_wanted, &p->flush_link);
        (void)partition_ref(p);
    }
    if (!m->flush_running) {
        m->flush_running = start = true;
    }
    mutex_unlock(&m->flush_lock);
    if (start) {
        node_pool_run(m->broker->pool_short, &m->flush_job);
    }
}

// A flush takes so many files and no more: those whose records are not among them go on waiting.
static void flushed_up_to(struct partition *p, log_offset clean, int16_t error, bool begun,
                          struct wake_list *wl)
{
    if (partition_flush_done(p, clean, error, wl) && begun && error == KE_NONE) {
        replica_manager_want_flush(p->manager, p);
    }
}

// What waits for a flush is in the log: the answer must not say that it is not, or a producer would send it
// once more under a new epoch.
static int16_t flush_error(int err)
{
    enum kafka_error error = error_map(err);
    return (int16_t)(error == KE_NOT_LEADER_OR_FOLLOWER ? KE_REQUEST_TIMED_OUT : error);
}

// Under the partition's lock. Nothing is flushed any more: those who wait would do so until their time is
// over.
static bool is_offline(const struct partition *p)
{
    return p->log != NULL && log_dir_is_offline(plog_dir(p->log));
}

static void run_flush(struct partition *p, struct plog_flush *f)
{
    mono_us began = disk_stats_sync_begin(p->manager->broker);
    (void)plog_flush_run(f, NULL);
    disk_stats_sync_end(p->manager->broker, p->dir, began);
}

int16_t replica_flush_partition(struct partition *p, struct wake_list *wl)
{
    struct plog_flush f;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    bool begun = p->log != NULL && plog_flush_begin(p->log, &f);
    log_offset clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
    int err = !begun && is_offline(p) ? ERR_OFFLINE : 0;
    mutex_unlock(&p->lock);
    if (begun) {
        run_flush(p, &f);
        mutex_lock(&p->lock);
        err = plog_flush_end(&f, NULL);
        clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
        mutex_unlock(&p->lock);
    }
    mutex_unlock(&p->io_lock);
    flushed_up_to(p, clean, flush_error(err), begun, wl);
    return flush_error(err);
}

struct flushing {
    struct partition *p; // one reference
    struct plog_flush f; // between begin and end
    bool begun;          // there was something to do
};

// Many dirty logs: one call for each file system.
static void flush_together(struct replica_manager *m, struct flushing *all, unsigned count,
                           struct wake_list *wl)
{
    for (unsigned i = 0; i < count; i++) {
        mutex_lock(&all[i].p->io_lock);
        mutex_lock(&all[i].p->lock);
        all[i].begun = all[i].p->log != NULL && plog_flush_begin(all[i].p->log, &all[i].f);
        mutex_unlock(&all[i].p->lock);
    }
    for (unsigned d = 0; d < m->dirs_count; d++) {
        if (!replica_manager_dir_is_online(m, d)) {
            continue;
        }
        mono_us began = disk_stats_sync_begin(m->broker);
        int err = log_dir_sync_all(m->dirs[d].dir, NULL);
        if (err == 0) {
            disk_stats_sync_end(m->broker, m->dirs[d].dir, began);
        }
        for (unsigned i = 0; i < count; i++) {
            struct partition *p = all[i].p;
            if (!all[i].begun || plog_dir(all[i].f.log) != m->dirs[d].dir) {
                continue;
            }
            if (err == 0) {
                plog_flush_synced(&all[i].f);
            } else {
                run_flush(p, &all[i].f);
            }
            mutex_lock(&p->lock);
            int result = plog_flush_end(&all[i].f, NULL);
            log_offset clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
            mutex_unlock(&p->lock);
            all[i].begun = false;
            flushed_up_to(p, clean, flush_error(result), true, wl);
        }
    }
    for (unsigned i = 0; i < count; i++) { // nothing to do, or the directory is gone
        mutex_lock(&all[i].p->lock);
        if (all[i].begun) {
            (void)plog_flush_end(&all[i].f, NULL);
        }
        bool here = all[i].p->log != NULL && !is_offline(all[i].p);
        log_offset clean = here ? plog_recovery_point(all[i].p->log) : -1;
        mutex_unlock(&all[i].p->lock);
        mutex_unlock(&all[i].p->io_lock);
        flushed_up_to(all[i].p, clean, here && !all[i].begun ? KE_NONE : KE_KAFKA_STORAGE_ERROR, false, wl);
    }
}

void replica_flush_work(struct node_job *j)
{
    struct replica_manager *m =
        (struct replica_manager *)(void *)((char *)j - offsetof(struct replica_manager, flush_job));
    for (;;) {
        mutex_lock(&m->flush_lock);
        unsigned count = 0;
        LIST_FOR_EACH(node, &m->flush_wanted)
        {
            count++;
        }
        if (count == 0) {
            m->flush_running = false;
            mutex_unlock(&m->flush_lock);
            return;
        }
        struct flushing *all = mem_calloc(count, sizeof *all);
        for (unsigned i = 0; i < count; i++) {
            all[i].p = LIST_ENTRY(list_pop(&m->flush_wanted), struct partition, flush_link);
        }
        mutex_unlock(&m->flush_lock);
        struct wake_list wl = {.count = 0};
        if (count >= SYNC_ALL_FROM) {
            flush_together(m, all, count, &wl);
        } else {
            for (unsigned i = 0; i < count; i++) {
                (void)replica_flush_partition(all[i].p, &wl);
            }
        }
        wake_list_send(&wl);
        for (unsigned i = 0; i < count; i++) {
            partition_unref(all[i].p);
        }
        mem_free(all);
    }
}
