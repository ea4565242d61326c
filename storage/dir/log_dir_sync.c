// SPDX-License-Identifier: Apache-2.0
// Syncs many logs of a directory at a start or a clean stop, also where syncfs hides write errors.
#include "core/base/mem.h"
#include "core/base/path.h"
#include "storage/log/log_impl.h"

#define FLUSHES_AT_ONCE_MAX 512 // each on a thread that only waits for the disk
// Of the logs' share of the descriptors. A flush may open more, since no client has a connection yet.
#define FILES_PER_FLUSH 4

// ---- open logs --------------------------------------------------------------------------------------------
struct flushes {
    struct partition_log *const *logs;
    size_t count;
    atomic_size_t next; // to be flushed
};

static int flush_log(struct partition_log *log, struct errmsg *msg)
{
    int rc = plog_flush_all(log, msg);
    if (rc == ERR_NOSPACE && plog_durable_offset(log) >= plog_end_offset(log)) // retention must get to run
        rc = 0;
    return rc ? rc : plog__sync_recovered_names(log, NULL, msg); // a log without segments is never flushed
}

static void flush_some(void *arg, unsigned thread)
{
    struct flushes *f = arg;
    for (size_t i; (i = atomic_fetch_add(&f->next, 1)) < f->count;)
        (void)flush_log(f->logs[i], NULL);
}

// After the bulk write, the syncs mostly collect errors, and the disk serves those of many threads with one
// flush of its cache. The last loop finds work only where a thread has failed, as for want of descriptors.
static int flush_each(struct log_dir *d, struct partition_log *const *logs, size_t count, struct errmsg *msg)
{
    log_dir_write_all(d);
    size_t threads = 1 + file_cache_share(d->files) / FILES_PER_FLUSH;
    threads = threads < FLUSHES_AT_ONCE_MAX ? threads : FLUSHES_AT_ONCE_MAX;
    if (d->run_parallel)
        d->run_parallel(d->data, (unsigned)(count < threads ? count : threads), flush_some,
                        &(struct flushes){.logs = logs, .count = count});
    int first = 0;
    for (size_t i = 0; i < count; i++) {
        int rc = flush_log(logs[i], first ? NULL : msg);
        first = first ? first : rc;
    }
    return first;
}

// A mark stands for records, so it leaves out a log that has none.
static void note_empty_log_synced(struct partition_log *log)
{
    log->loaded->recovered_unsynced = false;
    if (log->loaded->count)
        plog__active(log)->cut_unsynced = false;
}

int log_dir__flush_together(struct log_dir *d, struct partition_log *const *logs, size_t count,
                            struct errmsg *msg)
{
    for (size_t i = 0; i < count; i++)
        (void)plog_flush_mark(logs[i]);
    int rc = log_dir_sync_all(d, msg);
    for (size_t i = 0; i < count; i++) {
        plog_flush_to_mark(logs[i], rc == 0);
        if (rc == 0 && plog_end_offset(logs[i]) == 0)
            note_empty_log_synced(logs[i]);
    }
    return rc == ERR_UNSUPPORTED || rc == ERR_BUSY ? flush_each(d, logs, count, msg) : rc;
}

// ---- closed logs ------------------------------------------------------------------------------------------
struct folder {
    struct vfs *fs; // the disk
    char *path;     // of one partition
};

static int sync_file(void *data, const char *name, bool is_dir)
{
    const struct folder *folder = data;
    struct vfs_file *f;
    if (is_dir)
        return 0;
    char *path = path_join(folder->path, name);
    int rc = folder->fs->ops->open(folder->fs, path, VFS_READ, &f, NULL);
    mem_free(path);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    rc = folder->fs->ops->sync(f);
    vfs_file_unref(f);
    return rc;
}

int log_dir__sync_files(struct log_dir *d, const char *name)
{
    struct folder folder = {d->fs, path_join(d->path, name)};
    int rc = d->fs->ops->list(d->fs, folder.path, sync_file, &folder);
    if (rc == 0)
        rc = d->fs->ops->sync_dir(d->fs, folder.path);
    mem_free(folder.path);
    return rc == ERR_NOTFOUND ? 0 : rc; // deleted after it was closed
}

int log_dir__sync_each_closed(struct log_dir *d, struct errmsg *msg)
{
    int rc = d->fs->ops->sync_fs(d->fs, d->path); // writes in bulk, so the calls below mostly collect errors
    size_t at = 0;
    for (const struct hmap_slot *slot; rc == 0 && (slot = hmap_next(&d->closed, &at));) {
        const struct log_dir_saved *s = slot->value;
        if (s->manifest && (s->changed || s->recovery < s->expected.end))
            rc = log_dir__sync_files(d, s->name);
    }
    if (rc == 0)
        rc = d->fs->ops->sync_dir(d->fs, d->path);
    if (rc == 0)
        return 0;
    if (rc != ERR_BUSY) // out of descriptors; the disk is fine
        log_dir_offline(d, "cannot sync the logs in %s: %s", d->path, err_text(rc));
    return err_set(msg, rc, "cannot sync the logs in %s: %s", d->path, err_text(rc));
}
