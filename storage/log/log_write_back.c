// SPDX-License-Identifier: Apache-2.0
// Finds the file ranges behind a log's unwritten bytes and writes them.
#include "storage/log/log_write_back.h"

#include "storage/log/log_impl.h"

static bool open_range(struct partition_log *log, struct segment *s, uint64_t from, uint64_t to,
                       struct plog_range *out)
{
    *out = (struct plog_range){.pos = from, .len = (size_t)(to - from)};
    return from < to && plog__open(log, s, &out->file, NULL) == 0;
}

bool plog_take_unwritten(struct partition_log *log, uint64_t *unwritten, uint64_t max_bytes,
                         struct plog_range *out)
{
    const struct log_loaded *l = log->loaded;
    unsigned count = l != NULL && !log_dir_is_offline(log->dir) ? l->count : 0, i = count;
    uint64_t covered = 0; // bytes of the segments from `i` on
    while (i > 0 && covered < *unwritten)
        covered += l->segments[--i]->size;
    if (covered < *unwritten) // truncation or retention has removed the rest
        *unwritten = covered;
    for (; i < count; i++) {
        struct segment *s = l->segments[i];
        uint64_t from = covered - *unwritten, to = s->size;
        covered -= s->size;
        if (from < s->synced)
            from = s->synced < s->size ? s->synced : s->size;
        if (to - from > max_bytes)
            to = from + max_bytes;
        if (to < s->size || i + 1 == count)
            to -= to % PLOG_PAGE_BYTES;
        if (open_range(log, s, from, to, out)) {
            *unwritten = covered + s->size - to;
            return true;
        }
        *unwritten = covered; // a file that cannot be opened now is left to the kernel
    }
    return false;
}

bool plog_unsynced_range(struct partition_log *log, struct plog_range *out)
{
    struct segment *s = plog__active(log);
    return s != NULL && !log_dir_is_offline(log->dir) && open_range(log, s, s->synced, s->size, out);
}

int plog_write_back(struct log_dir *dir, const struct plog_range *range, enum vfs_write_back mode)
{
    int rc = range->file->fs->ops->write_back(range->file, range->pos, range->len, mode);
    if (rc == 0)
        return 0;
    log_dir__note_failed_sync(dir);
    log_dir_offline(dir, "cannot write a segment to the disk: %s", err_text(rc));
    return ERR_IO;
}
