// SPDX-License-Identifier: Apache-2.0
// Creates, fills and promotes future logs.
#include "storage/log/log_future.h"

#include <stdio.h>

#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_impl.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/dir/shm_checkpoint.h"

#define NAME_BYTES_MAX 255 // of a file name
#define SUFFIX_BYTES 41    // ".ID-future" with its NUL

static void format_suffix(struct uuid topic_id, char out[SUFFIX_BYTES])
{
    (void)snprintf(out, SUFFIX_BYTES, ".%016llx%016llx-future",
                   (unsigned long long)bytes_load_be64(topic_id.b),
                   (unsigned long long)bytes_load_be64(topic_id.b + 8));
}

void plog__future_dir(const struct partition_log *log, char buf[LAYOUT_PATH_BYTES])
{
    char suffix[SUFFIX_BYTES];
    format_suffix(log->topic_id, suffix);
    int topic_room = NAME_BYTES_MAX - snprintf(NULL, 0, "-%d%s", log->partition, suffix);
    (void)snprintf(buf, LAYOUT_PATH_BYTES, "%s/%.*s-%d%s", log_dir_path(log->dir), topic_room, log->topic,
                   log->partition, suffix);
}

static int remove_files(const struct partition_log *log, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    plog__future_dir(log, path);
    int rc = log_dir__remove(log->dir, strrchr(path, '/') + 1, msg);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static struct partition_log *create(struct log_dir *dir, const struct plog_open_args *args)
{
    struct partition_log *future = plog__new(dir, args);
    future->future = true;
    log_dir__attach(dir, future);
    return future;
}

struct partition_log *plog_future_new(const struct partition_log *source, struct log_dir *dir)
{
    struct plog_open_args args = {.topic = source->topic,
                                  .partition = source->partition,
                                  .topic_id = source->topic_id,
                                  .config = source->config};
    return create(dir, &args);
}

struct partition_log *plog_future_open(struct log_dir *dir, const struct plog_open_args *args)
{
    struct partition_log *future = create(dir, args);
    future->expendable = true;
    return future;
}

int plog_future_begin(struct partition_log *future, time_ms now, struct errmsg *msg)
{
    int rc = remove_files(future, msg);
    if (rc == 0)
        rc = plog_materialize(future, now, msg);
    return rc ? rc : plog_flush_all(future, msg);
}

// The log start may lie inside the first batch, or in a gap before it.
int plog_future_extend(struct partition_log *future, struct slice batches, log_offset log_start, time_ms now,
                       struct errmsg *msg)
{
    int rc = 0;
    log_offset first = batches.len > 0 && batch_base_offset(batches.data) < log_start
                           ? batch_base_offset(batches.data)
                           : log_start;
    if (plog_end_offset(future) < first || (future->size == 0 && plog_end_offset(future) != first))
        rc = plog_truncate_fully(future, first, msg);
    if (rc == 0)
        rc = plog_append_copied(future, batches, now, msg);
    return rc ? rc : plog_advance_start(future, log_start, msg);
}

int plog_future_link(struct partition_log *future, const char *path, char own[LAYOUT_PATH_BYTES], time_ms now,
                     struct errmsg *msg)
{
    int rc = plog_roll(future, now, msg);
    if (rc)
        return rc;
    struct segment *s = plog__active(future);
    struct segment_place at = plog__place(future);
    file_cache_close(at.files, &s->file);
    future->loaded->names_changed++;
    rc = layout_path(own, at.dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN) ? at.fs->ops->unlink(at.fs, own)
                                                                     : ERR_TOO_LARGE;
    if (rc == 0)
        rc = at.fs->ops->link(at.fs, path, own);
    return rc ? err_set(msg, rc, "cannot link %s: %s", path, err_text(rc)) : 0;
}

void plog_future_copy_state(struct partition_log *future, const struct partition_log *source)
{
    epoch_cache_copy(&future->loaded->epochs, &source->loaded->epochs);
    if (source->loaded->epoch_limit > future->loaded->epoch_limit) // it applies even if it cannot be stored
        (void)plog__epoch_limit_set(future, source->loaded->epoch_limit, NULL);
    plog__prefix_copy(future, source);
    future->loaded->purge = source->loaded->purge;
    future->loaded->reach = source->loaded->reach;
    future->loaded->names_changed++; // makes the flush write it
    plog_set_high_watermark(future, plog_high_watermark(source));
    future->may_set_flag = source->may_set_flag;
    plog_set_config(future, source->config);
    plog__check_invariant(future);
}

// A failed rename may still have happened, so the directory goes offline, whatever the reason.
static int rename_into_place(struct partition_log *future, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(future->dir);
    char from[LAYOUT_PATH_BYTES];
    char to[LAYOUT_PATH_BYTES];
    plog__dir(future, from);
    future->future = false;
    plog__dir(future, to);
    int rc = fs->ops->rename(fs, from, to);
    if (rc == 0)
        rc = fs->ops->sync_dir(fs, log_dir_path(future->dir));
    if (rc == 0) {
        mutex_lock(&future->dir->mutex);
        shm_checkpoint__add(future);
        mutex_unlock(&future->dir->mutex);
        log_synced__note(future); // the flag must be there before the source's goes
        return log_synced_sync(future->dir, msg);
    }
    (void)err_set(msg, rc, "cannot rename %s: %s", from, err_text(rc));
    return plog__failed(future, ERR_IO, msg, "cannot complete the move");
}

int plog_future_promote(struct partition_log *future, struct errmsg *msg)
{
    int rc = plog_flush_all(future, msg);
    if (rc == 0)
        rc = plog__prefix_write(future, NULL, msg);
    if (rc == 0 && plog_start_offset(future) > future->loaded->segments[0]->base)
        rc = log_dir_checkpoint_now(future->dir, msg);
    return rc ? rc : rename_into_place(future, msg);
}

void plog_future_release(struct partition_log *future)
{
    char name[LOG_DIR_NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s-%d", future->topic, future->partition);
    shm_checkpoint__remove(future);
    log_synced__remove(future);
    log_dir__detach(future->dir, future);
    log_dir__note_gone(future->dir, name);
    plog__free(future);
}

void plog_future_discard(struct partition_log *future)
{
    if (!log_dir_is_offline(future->dir))
        (void)remove_files(future, NULL);
    plog_future_release(future);
}

bool log_dir_identify_future(struct log_dir *d, const char *name, struct uuid *topic_id)
{
    char path[LAYOUT_PATH_BYTES];
    char suffix[SUFFIX_BYTES];
    struct errmsg why;
    log_dir__path(d, name, path);
    if (partition_metadata_read(d->fs, path, topic_id, &why) != 0)
        return false;
    format_suffix(*topic_id, suffix);
    return strstr(name, suffix) != NULL;
}

void log_dir_remove_future(struct log_dir *d, const char *name)
{
    (void)log_dir__remove(d, name, NULL);
}

bool plog_is_being_compacted(const struct partition_log *log)
{
    return log->loaded && log->loaded->compaction;
}
