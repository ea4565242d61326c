// SPDX-License-Identifier: Apache-2.0
// Reads and replaces the small files of a partition's directory by name.
#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_prepare.h"
#include "storage/small_file.h"

static int path_of(const struct partition_log *log, const char *name, char path[LAYOUT_PATH_BYTES],
                   struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    return layout_join(path, dir, name) ? 0 : err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
}

int plog__read_file(const struct partition_log *log, const char *name, char **out, size_t *len,
                    struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    if (rc)
        return rc;
    rc = ERR_IO;
    for (int tries = 0; tries < 2 && rc == ERR_IO; tries++)
        rc = file_cache_read_small(log->dir->files, log_dir_fs(log->dir), path, out, len, msg);
    if (rc != ERR_IO)
        return rc;
    *out = mem_zalloc(1);
    *len = 0;
    return 0;
}

int plog__replace_file(const struct partition_log *log, const char *name, struct slice bytes, bool durable,
                       struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    return rc ? rc
              : file_cache_replace_small(log->dir->files, log_dir_fs(log->dir), path, bytes, durable, msg);
}

static void note_mark_changed(const struct partition_log *log)
{
    if (log->loaded)
        (void)atomic_fetch_add(&log->loaded->marks_changed, 1);
}

int plog__remove_file(const struct partition_log *log, const char *name, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    if (rc == 0)
        rc = small_file_remove(log_dir_fs(log->dir), path, msg);
    note_mark_changed(log);
    return rc;
}

int plog__empty_file(const struct partition_log *log, const char *name, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    if (rc == 0)
        rc = small_file_write(log_dir_fs(log->dir), path, SLICE_LIT(""), msg);
    note_mark_changed(log);
    return rc;
}

int plog__save_file(struct partition_log *log, enum small_file_kind kind, struct slice bytes,
                    struct errmsg *msg)
{
    int rc = plog__replace_file(log, plog__small_names[kind], bytes, false, msg);
    log->loaded->names_changed += rc == 0;
    if (rc == 0)
        plog__note_written(log->loaded, kind);
    return rc;
}

// ---- limits -----------------------------------------------------------------------------------------------
#define LIMIT_TEXT_BYTES 40

// A line with a decimal number, and a second one with the first one's checksum.
static void format_limit(log_offset limit, char text[LIMIT_TEXT_BYTES])
{
    size_t len = (size_t)snprintf(text, LIMIT_TEXT_BYTES, "%lld\n", (long long)limit);
    (void)snprintf(text + len, LIMIT_TEXT_BYTES - len, "%u\n", crc32c(text, len));
}

int plog__write_limit(const struct partition_log *log, const char *name, log_offset limit, bool durable,
                      struct errmsg *msg)
{
    char text[LIMIT_TEXT_BYTES];
    format_limit(limit, text);
    int rc = plog__replace_file(log, name, slice_str(text), durable, msg);
    if (!durable)
        note_mark_changed(log);
    return rc;
}

int plog__read_limit(const struct partition_log *log, const char *name, log_offset *limit, struct errmsg *msg)
{
    char *text, expected[LIMIT_TEXT_BYTES];
    size_t len;
    int rc = plog__read_file(log, name, &text, &len, msg);
    if (rc)
        return rc;
    // A crash may leave a part of the file or zeros, which must give no higher limit.
    log_offset found = strtoll(text, NULL, 10);
    format_limit(found, expected);
    const char *second = strchr(text, '\n');
    bool flipped = second && strchr(second + 1, '\n') && strcmp(text, expected) != 0;
    *limit = found > 0 ? found : 0;
    if (flipped)
        *limit = INT64_MAX;
    mem_free(text);
    return 0;
}

// ---- ahead of a flush -------------------------------------------------------------------------------------
// After a failure the flush tries again and reports it.
static bool replace_unlocking(struct partition_log *log, const char *name, struct slice bytes,
                              struct mutex *lock)
{
    struct errmsg why = {""};
    if (lock)
        mutex_unlock(lock);
    int rc = plog__replace_file(log, name, bytes, false, &why);
    if (lock)
        mutex_lock(lock);
    if (rc && rc != ERR_NOSPACE)
        (void)plog__failed(log, rc, &why, "flush failed");
    log->loaded->names_changed += rc == 0;
    return rc == 0;
}

static void prepare_epochs(struct partition_log *log, struct mutex *lock)
{
    struct log_loaded *l = log->loaded;
    struct strbuf text;
    epoch_cache_format(&l->epochs, &text);
    l->epochs.dirty = false;
    if (replace_unlocking(log, EPOCH_CACHE_NAME, strbuf_slice(&text), lock)) {
        l->checksums.epochs = crc32c(text.data, text.len);
        plog__note_written(l, SMALL_EPOCHS);
    } else {
        l->epochs.dirty = true;
    }
    strbuf_fini(&text);
}

static void prepare_aborted(struct partition_log *log, struct mutex *lock)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = plog__active(log);
    char name[64];
    uint8_t *data;
    size_t len;
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)s->base, layout_suffix[LAYOUT_TXNINDEX]);
    txn_index_encode(&l->aborted, &data, &len);
    l->aborted.dirty = false;
    if (replace_unlocking(log, name, slice_of(data, len), lock)) {
        s->has_aborted = true;
        s->sides_unsynced |= SIDE_TXNINDEX;
        segment_set_checksum(s, LAYOUT_TXNINDEX, crc32c(data, len));
    } else {
        l->aborted.dirty = true;
    }
    mem_free(data);
}

static void prepare_checksums(struct partition_log *log, struct mutex *lock)
{
    struct errmsg why = {""};
    int rc = plog__checksums_write_unlocking(log, lock, &why);
    if (rc)
        (void)plog__failed(log, rc, &why, "flush failed");
}

void plog_prepare_flush(struct partition_log *log, struct mutex *lock)
{
    struct log_loaded *l = log->loaded;
    if (!l || !l->count || log_dir_is_offline(log->dir))
        return;
    plog__snapshots_drop_stale(log);
    if (l->epochs.dirty)
        prepare_epochs(log, lock);
    if (l->aborted.dirty && l->aborted.count > 0)
        prepare_aborted(log, lock);
    if (l->checksums.names != l->names_changed && !l->epochs.dirty && !l->aborted.dirty &&
        !l->damage_unstored)
        prepare_checksums(log, lock);
}
