// SPDX-License-Identifier: Apache-2.0
// Files and look-ups of one segment.
#include "storage/log/segment.h"
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/format/txn_index.h"
#include "storage/log/segment_reader.h"

struct segment_place segment_place_of(struct vfs *fs, struct file_cache *files, const char *dir)
{
    struct segment_place at = {.fs = fs, .files = files};
    (void)snprintf(at.dir, sizeof at.dir, "%s", dir);
    return at;
}

struct segment *segment_new(log_offset base)
{
    struct segment *s = mem_zalloc(sizeof(*s));
    s->base = base;
    s->first_timestamp = s->max_timestamp = SEGMENT_TIME_UNKNOWN;
    return s;
}

void segment_free(struct segment *s, struct file_cache *files)
{
    segment_aborted_drop(s);
    segment_copy_fini(s, files);
    mem_free(s);
}

struct segment segment_describe(const struct segment *s)
{
    struct segment out = {.base = s->base,
                          .epoch_limit = s->epoch_limit,
                          .size = s->size,
                          .checksums_known = s->checksums_known};
    memcpy(out.checksums, s->checksums, sizeof s->checksums);
    return out;
}

void segment_copy_init(struct segment *copy, struct segment *s, struct file_cache *files)
{
    *copy = segment_describe(s);
    copy->damaged_ranges_count = s->damaged_ranges_count;
    if (s->damaged_ranges_count) {
        copy->damaged_ranges = mem_calloc(s->damaged_ranges_count, sizeof *s->damaged_ranges);
        memcpy(copy->damaged_ranges, s->damaged_ranges, s->damaged_ranges_count * sizeof *s->damaged_ranges);
    }
    struct vfs_file *shared = file_cache_peek(files, &s->file);
    if (shared) {
        file_cache_put(files, &copy->file, shared);
        vfs_file_unref(shared);
    }
}

void segment_copy_fini(struct segment *copy, struct file_cache *files)
{
    file_cache_close(files, &copy->file);
    segment_index_drop(copy);
    mem_free(copy->damaged_ranges);
}

void segment_aborted_drop(struct segment *s)
{
    if (s->aborted)
        txn_index_fini(s->aborted);
    mem_free(s->aborted);
    s->aborted = NULL;
}

struct sparse_index *segment_index_make(struct segment *s)
{
    if (!s->index) {
        s->index = mem_alloc(sizeof(*s->index));
        sparse_index_init(s->index);
    } else {
        sparse_index_clear(s->index);
    }
    s->offsets_loaded = s->times_loaded = true;
    s->index_read = s->index_partial = false;
    return s->index;
}

void segment_index_drop(struct segment *s)
{
    if (s->index) {
        sparse_index_fini(s->index);
        mem_free(s->index);
    }
    s->index = NULL;
    s->offsets_loaded = s->times_loaded = false;
}

int segment_open(struct segment *s, const struct segment_place *at, int flags, struct vfs_file **out,
                 struct errmsg *msg)
{
    if (s->pin) {
        *out = s->pin->file;
        vfs_file_ref(*out);
        return 0;
    }
    *out = file_cache_peek(at->files, &s->file);
    if (*out)
        return 0;
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, at->dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at->dir);
    return file_cache_get(at->files, &s->file, at->fs, path, VFS_WRITE | flags, out, msg);
}

// ---- index files ------------------------------------------------------------------------------------------
static int load_file(struct segment *s, const struct segment_place *at, enum layout_kind kind, char **data,
                     size_t *len, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, at->dir, s->base, kind, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at->dir);
    if (!s->index) {
        s->index = mem_alloc(sizeof(*s->index));
        sparse_index_init(s->index);
    }
    int rc = file_cache_read_small(at->files, at->fs, path, data, len, msg);
    if (rc)
        return rc;
    uint32_t crc = crc32c(*data, *len);
    if (segment_checksum(s, kind) == CHECKSUM_UNKNOWN)
        segment_set_checksum(s, kind, crc);
    if (segment_checksum(s, kind) == crc)
        return 0;
    mem_free(*data);
    return err_set(msg, ERR_CORRUPT, "%s does not match its checksum", path);
}

int segment_load_offsets(struct segment *s, const struct segment_place *at, struct errmsg *msg)
{
    if (s->offsets_loaded)
        return 0;
    char *data;
    size_t len;
    int rc = load_file(s, at, LAYOUT_INDEX, &data, &len, msg);
    if (rc)
        return rc;
    rc = sparse_index_decode_offsets(s->index, slice_of(data, len), s->size ? s->size : 1, msg);
    mem_free(data);
    if (rc == 0)
        s->offsets_loaded = s->index_read = true;
    return rc;
}

int segment_load_times(struct segment *s, const struct segment_place *at, struct errmsg *msg)
{
    if (s->times_loaded)
        return 0;
    char *data;
    size_t len;
    int rc = load_file(s, at, LAYOUT_TIMEINDEX, &data, &len, msg);
    if (rc)
        return rc;
    rc = sparse_index_decode_times(s->index, slice_of(data, len), msg);
    mem_free(data);
    if (rc == 0)
        s->times_loaded = true;
    return rc;
}

int segment_write_file(const struct segment_place *at, log_offset base, enum layout_kind kind,
                       struct slice bytes, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, at->dir, base, kind, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at->dir);
    struct vfs_file *f;
    int rc = file_cache_open_other(at->files, at->fs, path, VFS_WRITE | VFS_CREATE, &f, msg);
    if (rc)
        return rc;
    struct iovec iov = {(void *)(uintptr_t)bytes.data, bytes.len};
    uint64_t size = 0;
    uint8_t last;
    size_t got;
    // A part of an unreadable block cannot be written.
    if (bytes.len && at->fs->ops->pread(f, &last, 1, bytes.len - 1, &got) == ERR_IO)
        rc = at->fs->ops->truncate(f, 0);
    if (rc == 0 && bytes.len)
        rc = at->fs->ops->pwritev(f, &iov, 1, 0);
    if (rc == 0)
        rc = at->fs->ops->size(f, &size);
    if (rc == 0 && size > bytes.len)
        rc = at->fs->ops->truncate(f, bytes.len);
    vfs_file_unref(f);
    return rc ? err_set(msg, rc, "cannot write %s: %s", path, err_text(rc)) : 0;
}

static int write_file(const struct segment_place *at, struct segment *s, enum layout_kind kind,
                      const uint8_t *data, size_t len, struct errmsg *msg)
{
    segment_set_checksum(s, kind, crc32c(data, len));
    return segment_write_file(at, s->base, kind, slice_of(data, len), msg);
}

int segment_write_indexes(struct segment *s, const struct segment_place *at, struct errmsg *msg)
{
    MUST(s->index && s->offsets_loaded && s->times_loaded);
    uint8_t *data;
    size_t len;
    s->sides_unsynced = SIDES_ALL;
    sparse_index_encode_offsets(s->index, &data, &len);
    int rc = write_file(at, s, LAYOUT_INDEX, data, len, msg);
    mem_free(data);
    if (rc)
        return rc;
    sparse_index_encode_times(s->index, &data, &len);
    rc = write_file(at, s, LAYOUT_TIMEINDEX, data, len, msg);
    mem_free(data);
    return rc;
}

// ---- batches ----------------------------------------------------------------------------------------------
static int open_reader(struct segment_reader *r, struct segment *s, const struct segment_place *at,
                       struct errmsg *msg)
{
    struct vfs_file *file;
    int rc = segment_open(s, at, 0, &file, msg);
    if (rc)
        return rc;
    segment_reader_init(r, s, file);
    vfs_file_unref(file);
    r->stop_at_damage = true;
    return 0;
}

static int close_reader(struct segment_reader *r, int rc, const struct segment_place *at, struct errmsg *msg)
{
    rc = rc == ERR_CORRUPT ? segment_reader_error(r, at->dir, msg) : 0;
    segment_reader_fini(r);
    return rc;
}

int segment_rebuild_index(struct segment *s, const struct segment_place *at, int64_t interval,
                          struct errmsg *msg)
{
    struct segment_reader r;
    segment_index_drop(s);
    int rc = open_reader(&r, s, at, msg);
    if (rc)
        return rc;
    struct sparse_index *ix = segment_index_make(s);
    struct slice b;
    while ((rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND && (rc == 0 || r.flaw == FLAW_KNOWN)) {
        if (rc == 0)
            sparse_index_note(ix, s->base, interval, r.pos, b.len, r.next - 1, batch_max_timestamp(b.data));
        else
            sparse_index_break(ix, r.damage.end);
    }
    sparse_index_close(ix, s->base);
    s->index_partial = s->damaged_ranges_count > 0;
    if (rc == ERR_CORRUPT) // a part of it would pass for the whole
        segment_index_drop(s);
    return close_reader(&r, rc, at, msg);
}

int segment_scan_tail(struct segment *s, const struct segment_place *at, log_offset *next, struct errmsg *msg)
{
    struct sparse_index *ix = s->index;
    MUST(ix && s->offsets_loaded && s->times_loaded);
    *next = s->base;
    sparse_index_reopen(ix, s->base);
    if (s->size == 0)
        return 0;
    struct segment_reader r;
    int rc = open_reader(&r, s, at, msg);
    if (rc)
        return rc;
    segment_reader_seek_byte(&r, s->size);
    struct slice b;
    while ((rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND && (rc == 0 || r.flaw == FLAW_KNOWN)) {
        if (rc == 0 && r.pos == 0)
            s->first_timestamp = batch_max_timestamp(b.data);
        if (rc == 0) // adds no entry
            sparse_index_note(ix, s->base, INT64_MAX, r.pos, b.len, r.next - 1, batch_max_timestamp(b.data));
        else
            sparse_index_break(ix, r.damage.end);
        *next = r.next;
    }
    return close_reader(&r, rc, at, msg);
}

void segment_read_first(struct segment *s, const struct segment_place *at)
{
    struct segment_reader r;
    struct slice b;
    if (s->first_timestamp != SEGMENT_TIME_UNKNOWN || s->size == 0 || open_reader(&r, s, at, NULL))
        return;
    if (segment_reader_next(&r, &b) == 0)
        s->first_timestamp = batch_max_timestamp(b.data);
    segment_reader_fini(&r);
}

// ---- names ------------------------------------------------------------------------------------------------
int segment_remove_files(log_offset base, const struct segment_place *at, enum layout_state state,
                         bool snapshot)
{
    int first = 0;
    for (int k = 0; k < LAYOUT_KINDS; k++) {
        char path[LAYOUT_PATH_BYTES];
        if ((k == LAYOUT_SNAPSHOT && !snapshot) ||
            !layout_path(path, at->dir, base, (enum layout_kind)k, state))
            continue;
        int rc = at->fs->ops->unlink(at->fs, path);
        if (rc && rc != ERR_NOTFOUND && first == 0)
            first = rc;
    }
    return first;
}

int segment_rename_file(log_offset base, const struct segment_place *at, enum layout_kind kind,
                        enum layout_state from, enum layout_state to, struct errmsg *msg)
{
    char old_path[LAYOUT_PATH_BYTES], new_path[LAYOUT_PATH_BYTES];
    if (!layout_path(old_path, at->dir, base, kind, from) || !layout_path(new_path, at->dir, base, kind, to))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at->dir);
    int rc = at->fs->ops->rename(at->fs, old_path, new_path);
    return rc ? err_set(msg, rc, "cannot rename %s: %s", old_path, err_text(rc)) : 0;
}

int segment_sync_names(const struct segment_place *at, struct errmsg *msg)
{
    int rc = file_cache_sync_dir(at->files, at->fs, at->dir);
    return rc ? err_set(msg, rc, "cannot sync the directory %s: %s", at->dir, err_text(rc)) : 0;
}
