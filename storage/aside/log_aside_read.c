// SPDX-License-Identifier: Apache-2.0
// Reads the intact batches of a cutoff file, and tells which offsets an item has.
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/aside/log_aside.h"
#include "storage/dir/log_dir_impl.h"

static int scan_file(struct batch_scan *scan, aside_batch_visitor *visit, void *data)
{
    int rc = 0;
    while (rc == 0 && scan->pos < scan->end) {
        const uint8_t *batch = NULL;
        size_t size = 0;
        rc = batch_scan_checked(scan, &batch, &size);
        if (rc == 0 && batch_base_offset(batch) >= 0 && batch_base_offset(batch) <= INT64_MAX / 2) {
            rc = visit(data, slice_of(batch, size));
            batch_scan_skip(scan, size);
        } else if (rc == 0 || rc == ERR_CORRUPT || rc == ERR_AGAIN) {
            batch_scan_skip(scan, 1);
            if (!batch_scan_find_header(scan, scan->end))
                return 0;
            rc = 0;
        }
    }
    return rc;
}

int log_aside_each_batch(struct log_dir *d, const struct aside_item *cutoff, aside_batch_visitor *visit,
                         void *data)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file = NULL;
    log_dir__path(d, cutoff->name, path);
    int rc = d->fs->ops->open(d->fs, path, VFS_READ, &file, NULL);
    if (rc)
        return rc;
    struct batch_scan scan;
    batch_scan_init(&scan, file, 0, cutoff->bytes, NULL, BATCH_SCAN_LONG_BYTES);
    rc = scan_file(&scan, visit, data);
    batch_scan_fini(&scan);
    vfs_file_unref(file);
    return rc;
}

static void extend_to(struct aside_extent *extent, struct aside_epoch last)
{
    extent->end = last.end;
    if (last.epoch < 0)
        return;
    if (extent->epochs_count > 0 && extent->epochs[extent->epochs_count - 1].epoch == last.epoch)
        extent->epochs_count--;
    if (extent->epochs_count == ASIDE_EPOCHS_MAX) {
        extent->epochs_count--;
        memmove(extent->epochs, extent->epochs + 1, sizeof extent->epochs - sizeof *extent->epochs);
    }
    extent->epochs[extent->epochs_count++] = last;
}

static int extend(void *extent, struct slice batch)
{
    extend_to(extent, (struct aside_epoch){batch_leader_epoch(batch.data), batch_next_offset(batch.data)});
    return 0;
}

static int extend_by_stray(struct log_dir *d, const struct aside_item *stray, struct aside_extent *extent)
{
    struct aside_epoch last;
    int rc = log_aside_find_end(d, stray, &last.epoch, &last.end);
    if (rc == 0)
        extend_to(extent, last);
    return rc;
}

struct aside_extent log_aside_extent(struct log_dir *d, const struct aside_item *item)
{
    struct aside_extent extent = {0};
    int rc = item->reason == ASIDE_STRAY ? extend_by_stray(d, item, &extent)
                                         : log_aside_each_batch(d, item, extend, &extent);
    if (rc != 0 && rc != ERR_NOTFOUND)
        return (struct aside_extent){.end = -1};
    return extent;
}
