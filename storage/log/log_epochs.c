// SPDX-License-Identifier: Apache-2.0
// Reads, rebuilds and writes the leader-epoch-checkpoint of a log.
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

// Epochs from the batches' headers below `upto`: the file is missing, cannot be read, or knows only later
// ones.
int plog__rebuild_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    char dir[LAYOUT_PATH_BYTES];
    struct segment_place at;
    plog__place(log, dir, &at);
    for (unsigned i = 0; i < l->count && l->segments[i]->base < upto; i++) {
        struct vfs_file *file;
        int rc = segment_open(l->segments[i], &at, 0, &file, msg);
        if (rc)
            return rc;
        struct batch_scan scan;
        batch_scan_init(&scan, file, 0, l->segments[i]->size, NULL, BATCH_SCAN_LONG_BYTES);
        const uint8_t *b;
        size_t len;
        while ((rc = batch_scan_header(&scan, &b, &len)) == 0 && batch_base_offset(b) < upto) {
            plog__note_epoch(log, b);
            batch_scan_skip(&scan, len);
        }
        batch_scan_fini(&scan);
        vfs_file_unref(file);
        if (rc == ERR_IO)
            return err_set(msg, rc, "cannot read %s: %s", dir, err_text(rc));
    }
    return 0;
}

int plog__load_epochs(struct partition_log *log, struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    if (!layout_join(path, dir, EPOCH_CACHE_NAME))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    char *text;
    size_t len;
    struct errmsg why;
    int rc = small_file_read(log_dir_fs(log->dir), path, &text, &len, &why);
    if (rc == 0) {
        rc = epoch_cache_parse(&log->loaded->epochs, slice_of(text, len), &why);
        mem_free(text);
        // It is written anew also where no batch is left to make an epoch from: Kafka refuses a damaged one.
        log->loaded->epochs.dirty = log->loaded->epochs.dirty || rc == ERR_CORRUPT;
    }
    if (rc == ERR_NOTFOUND || rc == ERR_CORRUPT)
        return plog__rebuild_epochs(log, INT64_MAX, msg);
    return rc ? err_set(msg, rc, "%s", why.text) : 0;
}

int plog__write_epochs(struct partition_log *log, bool durable, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (!l->epochs.dirty || !log->on_disk)
        return 0;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    if (!layout_join(path, dir, EPOCH_CACHE_NAME))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    struct strbuf text;
    epoch_cache_format(&l->epochs, &text);
    int rc = small_file_replace(log_dir_fs(log->dir), path, strbuf_slice(&text), durable, msg);
    strbuf_fini(&text);
    if (rc == 0) {
        l->epochs.dirty = false;
        l->names_changed += !durable;
        l->epochs_written += !durable;
    }
    return rc;
}
