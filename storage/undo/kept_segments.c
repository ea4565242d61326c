// SPDX-License-Identifier: Apache-2.0
// Lists, chooses, keeps and expires segments with removed records.
#include "storage/undo/kept_segments.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/base/strbuf.h"
#include "core/record/batch.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_age.h"
#include "storage/log/segment_reader.h"
#include "storage/small_file.h"
#include "storage/undo/kept_impl.h"
#include "storage/undo/kept_room.h"

#define PREFIX "removed-"
#define TIMES_PREFIX "times-"
#define EXPIRED_PREFIX "expired-"
#define TIME_ENTRY_BYTES 12 // of a time index; the last one has the newest time of a closed segment
#define COPY_NAME "copy.tmp"
#define NAME_BYTES 80
#define WRITE_BYTES (1U << 20)

static void format_name(const struct segment_file *s, char out[NAME_BYTES])
{
    (void)snprintf(out, NAME_BYTES, PREFIX "%lld-%lld%s.tmp", (long long)s->base, (long long)s->end,
                   s->is_sparse ? "-sparse" : "");
}

bool kept_segment_parse_name(const char *name, struct segment_file *out)
{
    char *rest = NULL, again[NAME_BYTES];
    if (strncmp(name, PREFIX, sizeof PREFIX - 1) != 0)
        return false;
    *out = (struct segment_file){.base = strtoll(name + sizeof PREFIX - 1, &rest, 10)};
    out->end = *rest == '-' ? strtoll(rest + 1, &rest, 10) : -1;
    out->is_sparse = *rest == '-';
    format_name(out, again);
    return out->base >= 0 && out->base < out->end && strcmp(name, again) == 0;
}

static bool has_prefix(const char *file, const char *prefix)
{
    return strncmp(file, prefix, strlen(prefix)) == 0;
}

bool kept_segment_has_name(const char *file)
{
    return kept_segment_parse_name(file, &(struct segment_file){0}) || has_prefix(file, TIMES_PREFIX) ||
           has_prefix(file, EXPIRED_PREFIX);
}

static void folder_of(const struct segment_file *s, char out[LAYOUT_PATH_BYTES])
{
    (void)snprintf(out, LAYOUT_PATH_BYTES, "%.*s", (int)(strrchr(s->path, '/') - s->path), s->path);
}

static bool numbered_path(char out[LAYOUT_PATH_BYTES], const char *folder, const char *prefix, log_offset end)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s%lld.tmp", prefix, (long long)end);
    return layout_join(out, folder, name);
}

// ---- lists ------------------------------------------------------------------------------------------------
static void add(struct segment_files *list, struct segment_file s)
{
    if (list->count == list->room) {
        list->room = 2 * list->room + 8;
        list->items = mem_realloc(list->items, list->room * sizeof s);
    }
    list->items[list->count++] = s;
}

void segment_files_fini(struct segment_files *list)
{
    for (size_t i = 0; i < list->count; i++)
        mem_free(list->items[i].path);
    mem_free(list->items);
    *list = (struct segment_files){0};
}

struct listing {
    const char *folder;
    struct segment_files *list;
};

static int add_live(void *data, const char *name, bool is_dir)
{
    const struct listing *l = data;
    struct layout_name n = layout_parse(name);
    if (!is_dir && n.kind == LAYOUT_LOG && n.state == LAYOUT_PLAIN)
        add(l->list,
            (struct segment_file){.path = path_join(l->folder, name), .base = n.offset, .is_live = true});
    return 0;
}

static int by_base(const void *left, const void *right)
{
    const struct segment_file *a = left, *b = right;
    return (a->base > b->base) - (a->base < b->base);
}

int segment_files_of_log(struct vfs *fs, const char *folder, log_offset committed, bool is_sparse,
                         struct segment_files *list)
{
    size_t first = list->count;
    int rc = fs->ops->list(fs, folder, add_live, &(struct listing){folder, list});
    if (list->count > first)
        qsort(list->items + first, list->count - first, sizeof *list->items, by_base);
    for (size_t i = first; i < list->count; i++)
        list->items[i].must_be_copied = i + 1 == list->count || list->items[i + 1].base > committed;
    while (list->count > first && (rc != 0 || list->items[list->count - 1].base >= committed))
        mem_free(list->items[--list->count].path);
    for (size_t i = first; i < list->count; i++) {
        list->items[i].end = i + 1 < list->count ? list->items[i + 1].base : committed;
        list->items[i].is_sparse = is_sparse;
    }
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static int add_kept(void *data, const char *name, bool is_dir)
{
    const struct listing *l = data;
    struct segment_file s;
    if (!is_dir && kept_segment_parse_name(name, &s)) {
        s.path = path_join(l->folder, name);
        add(l->list, s);
    }
    log_offset expired =
        has_prefix(name, EXPIRED_PREFIX) ? strtoll(name + sizeof EXPIRED_PREFIX - 1, NULL, 10) : 0;
    l->list->expired = expired > l->list->expired ? expired : l->list->expired;
    return 0;
}

int segment_files_kept(struct log_dir *d, const struct kept_log_name *name, struct segment_files *list)
{
    char folder[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    kept_log_path(d, name, folder);
    size_t first = list->count;
    int rc = fs->ops->list(fs, folder, add_kept, &(struct listing){folder, list});
    if (list->count > first)
        qsort(list->items + first, list->count - first, sizeof *list->items, by_base);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

void segment_files_pending(const struct plog_pending_deletion *pending, struct segment_files *list)
{
    char path[LAYOUT_PATH_BYTES];
    for (unsigned i = 0; i < pending->count; i++)
        if (layout_path(path, pending->dir_path, pending->bases[i], LAYOUT_LOG, LAYOUT_DELETE))
            add(list,
                (struct segment_file){.path = mem_strdup(path),
                                      .base = pending->bases[i],
                                      .end = i + 1 < pending->count ? pending->bases[i + 1] : pending->end,
                                      .is_sparse = pending->is_sparse});
}

// Compaction only joins segments, so an earlier version ends no later.
static bool is_earlier(const struct segment_file *a, const struct segment_file *b)
{
    return a->is_live != b->is_live ? b->is_live : a->end < b->end;
}

const struct segment_file *segment_files_find(const struct segment_files *list, log_offset offset)
{
    const struct segment_file *best = NULL;
    for (size_t i = 0; i < list->count; i++) {
        const struct segment_file *s = &list->items[i];
        if (s->base <= offset && offset < s->end && (!best || is_earlier(s, best)))
            best = s;
    }
    return best;
}

log_offset segment_files_first_lack(const struct segment_files *list, const struct removed_ranges *ranges)
{
    log_offset next = removed_ranges_next(ranges, 0);
    for (const struct segment_file *s; (s = segment_files_find(list, next)) != NULL;)
        next = removed_ranges_next(ranges, s->end);
    return next;
}

int segment_file_read(const struct segment_file *s, struct vfs_file *file, struct segment_reader *r)
{
    struct segment segment = {.base = s->base, .epoch_limit = INT64_MAX};
    int rc = file->fs->ops->size(file, &segment.size);
    if (rc)
        return rc;
    segment_reader_init(r, &segment, file);
    r->compacted = s->is_sparse;
    return 0;
}

bool segment_file_is_from_epoch(struct vfs *fs, const struct segment_file *s, leader_epoch epoch)
{
    uint8_t header[BATCH_HEADER_BYTES];
    struct vfs_file *file = NULL;
    size_t got = 0;
    if (epoch < 0 || fs->ops->open(fs, s->path, VFS_READ, &file, NULL) != 0)
        return false;
    int rc = fs->ops->pread(file, header, sizeof header, 0, &got);
    vfs_file_unref(file);
    return rc == 0 && got == sizeof header && batch_leader_epoch(header) >= epoch;
}

void segment_files_drop_from_epoch(struct vfs *fs, struct segment_files *list, leader_epoch epoch)
{
    size_t left = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (segment_file_is_from_epoch(fs, &list->items[i], epoch))
            mem_free(list->items[i].path);
        else
            list->items[left++] = list->items[i];
    }
    list->count = left;
}

// ---- transactions -----------------------------------------------------------------------------------------
// A snapshot that cannot be read may have any transaction.
bool segment_file_continues_transaction(struct vfs *fs, const struct segment_file *s, log_offset offset)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES], *bytes = NULL;
    size_t len = 0;
    folder_of(s, folder);
    int rc = ERR_NOTFOUND;
    for (enum layout_state state = LAYOUT_PLAIN; state <= LAYOUT_DELETE && rc == ERR_NOTFOUND; state++)
        if (layout_path(path, folder, s->base, LAYOUT_SNAPSHOT, state))
            rc = small_file_read(fs, path, &bytes, &len, NULL);
    if (rc)
        return rc != ERR_NOTFOUND;
    struct producer_states *producers = producer_states_new();
    rc = producer_states_decode(producers, slice_of(bytes, len), NULL);
    log_offset open = producer_states_first_open(producers);
    producer_states_free(producers);
    mem_free(bytes);
    return rc != 0 || (open >= 0 && open < offset);
}

// ---- keeping ----------------------------------------------------------------------------------------------
// Compaction may replace a segment again and again.
static bool is_kept(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                    const struct removed_ranges *ranges)
{
    struct segment_files kept = {0};
    struct removed_ranges part = removed_ranges_within(ranges, s->base, s->end);
    bool found = s->is_sparse && segment_files_kept(d, name, &kept) == 0 &&
                 (part.count > 0 ? segment_files_first_lack(&kept, &part) == RANGE_OPEN
                                 : segment_files_find(&kept, s->base) != NULL);
    segment_files_fini(&kept);
    return found;
}

// The note says that the directory is no log yet.
static int make_folder(struct log_dir *d, const struct kept_log_name *name, char folder[LAYOUT_PATH_BYTES])
{
    kept_log_path(d, name, folder);
    if (kept_log_exists(d, name))
        return 0;
    return kept_log_describe(d, name, &(struct kept_log_offsets){.loss = log_loss_whole()}, NULL);
}

static bool kept_path(char out[LAYOUT_PATH_BYTES], const char *folder, const struct segment_file *s)
{
    char name[NAME_BYTES];
    format_name(s, name);
    return layout_join(out, folder, name);
}

static int put_in_place(struct log_dir *d, const char *from, const char *folder, const struct segment_file *s)
{
    char to[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    int rc = kept_path(to, folder, s) ? log_dir_sync_retired(d, NULL) : ERR_TOO_LARGE;
    if (rc == 0)
        rc = fs->ops->rename(fs, from, to);
    kept_log__changed(d, folder);
    return rc ? rc : fs->ops->sync_dir(fs, folder);
}

// Without its time index, a segment is as old as its file.
static void keep_times(struct vfs *fs, const struct segment_file *s, const char *folder)
{
    char own[LAYOUT_PATH_BYTES], from[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    folder_of(s, own);
    if (layout_path(from, own, s->base, LAYOUT_TIMEINDEX, s->is_live ? LAYOUT_PLAIN : LAYOUT_DELETE) &&
        numbered_path(to, folder, TIMES_PREFIX, s->end))
        (void)fs->ops->link(fs, from, to);
}

static int sync_segment(struct vfs *fs, const struct segment_file *s)
{
    struct vfs_file *file = NULL;
    int rc = fs->ops->open(fs, s->path, VFS_WRITE, &file, NULL);
    if (rc)
        return rc;
    rc = fs->ops->sync(file);
    vfs_file_unref(file);
    return rc;
}

int kept_segment_link(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      const struct removed_ranges *ranges)
{
    char folder[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    if (is_kept(d, name, s, ranges))
        return 0;
    int rc = s->must_be_copied ? ERR_UNSUPPORTED : make_folder(d, name, folder);
    if (rc)
        return rc;
    rc = kept_path(to, folder, s) ? fs->ops->link(fs, s->path, to) : ERR_TOO_LARGE;
    if (rc == 0)
        keep_times(fs, s, folder);
    kept_log__changed(d, folder);
    if (rc && rc != ERR_EXISTS)
        return rc;
    rc = sync_segment(fs, s);
    rc = rc ? rc : log_dir_sync_retired(d, NULL);
    return rc ? rc : fs->ops->sync_dir(fs, folder);
}

int kept_segment_move(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      const struct removed_ranges *ranges)
{
    char folder[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    if (is_kept(d, name, s, ranges))
        return 0;
    int rc = sync_segment(fs, s);
    if (rc == 0)
        rc = make_folder(d, name, folder);
    if (rc == 0)
        keep_times(fs, s, folder);
    return rc ? rc : put_in_place(d, s->path, folder, s);
}

struct copying {
    struct log_dir *dir;
    struct vfs_file *to;
    uint64_t written;
    struct strbuf batches;    // that are not written yet
    struct segment_file part; // what the copy has
};

static int write_batches(struct copying *c)
{
    struct iovec bytes = {c->batches.data, c->batches.len};
    if (bytes.iov_len == 0)
        return 0;
    int rc = !kept_logs_admit(c->dir, c->written, bytes.iov_len)
                 ? ERR_NOSPACE
                 : c->to->fs->ops->pwritev(c->to, &bytes, 1, c->written);
    c->written += bytes.iov_len;
    strbuf_clear(&c->batches);
    return rc;
}

// The copy ends where damage begins. The marker of a transaction may be anywhere behind its records.
static int copy_batches(struct copying *c, struct segment_reader *r, const struct segment_file *s,
                        log_offset to, bool to_the_end)
{
    struct slice b;
    int rc = 0;
    while (rc == 0 && c->part.end < s->end && (to_the_end || c->part.end < to)) {
        int found = segment_reader_next(r, &b);
        if (found == ERR_CORRUPT && r->damage.to >= 0 && r->damage.to <= c->part.end)
            continue;
        bool is_beyond = found == 0 && batch_base_offset(b.data) >= s->end;
        if (s->is_sparse && (found == ERR_NOTFOUND || is_beyond))
            c->part.end = s->end;
        if (found != 0 || is_beyond)
            break;
        if (r->next <= c->part.end)
            continue;
        if (batch_base_offset(b.data) < c->part.base)
            c->part.base = batch_base_offset(b.data);
        to_the_end |= batch_is_transactional(b.data);
        c->part.end = r->next;
        strbuf_add_slice(&c->batches, b);
        rc = c->batches.len >= WRITE_BYTES ? write_batches(c) : 0;
    }
    return rc ? rc : write_batches(c);
}

int kept_segment_copy(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      struct vfs_file *file, const struct removed_ranges *ranges, bool to_the_end)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    log_offset from = removed_ranges_next(ranges, 0) > s->base ? removed_ranges_next(ranges, 0) : s->base;
    struct copying c = {.dir = d, .part = {.base = from, .end = from, .is_sparse = s->is_sparse}};
    struct segment_reader r = {0};
    if (is_kept(d, name, s, ranges))
        return 0;
    int rc = make_folder(d, name, folder);
    if (rc == 0 && !layout_join(path, folder, COPY_NAME))
        rc = ERR_TOO_LARGE;
    if (rc == 0)
        rc = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &c.to, NULL);
    if (rc)
        return rc;
    rc = segment_file_read(s, file, &r);
    if (rc == 0)
        rc = copy_batches(&c, &r, s, removed_ranges_end(ranges), to_the_end);
    segment_reader_fini(&r);
    strbuf_fini(&c.batches);
    if (rc == 0)
        rc = c.part.end > from ? fs->ops->sync(c.to) : ERR_CORRUPT;
    vfs_file_unref(c.to);
    if (rc == 0)
        rc = put_in_place(d, path, folder, &c.part);
    if (rc)
        (void)small_file_remove(fs, path, NULL);
    return rc;
}

// ---- expiry -----------------------------------------------------------------------------------------------

// As in a live log, a time that is absent or absurd gives way to the file's.
time_ms kept_segment_time(struct vfs *fs, const struct segment_file *s, time_ms written)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    uint8_t last[TIME_ENTRY_BYTES] = {0};
    struct vfs_file *index = NULL;
    uint64_t size = 0;
    size_t got = 0;
    folder_of(s, folder);
    if (!numbered_path(path, folder, TIMES_PREFIX, s->end) ||
        fs->ops->open(fs, path, VFS_READ, &index, NULL) != 0)
        return written;
    if (fs->ops->size(index, &size) == 0 && size > 0 && size % sizeof last == 0)
        (void)fs->ops->pread(index, last, sizeof last, size - sizeof last, &got);
    vfs_file_unref(index);
    time_ms newest = got == sizeof last ? (time_ms)bytes_load_be64(last) : -1;
    return newest > 0 && newest - written <= RETENTION_AHEAD_MS_MAX ? newest : written;
}

int kept_segment_remove(struct log_dir *d, const struct segment_file *s)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    int rc = fs->ops->unlink(fs, s->path);
    if (rc)
        return rc;
    folder_of(s, folder);
    if (numbered_path(path, folder, TIMES_PREFIX, s->end))
        (void)fs->ops->unlink(fs, path);
    kept_log__changed(d, folder);
    return 0;
}

// The mark is on the disk first, or an undo would take the segments for lost.
int kept_segments_expire(struct log_dir *d, const struct segment_files *files, size_t count)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(d);
    log_offset end = files->items[count - 1].end;
    folder_of(files->items, folder);
    int rc = 0;
    if (end > files->expired) {
        rc = numbered_path(path, folder, EXPIRED_PREFIX, end)
                 ? small_file_write(fs, path, SLICE_LIT(""), NULL)
                 : ERR_TOO_LARGE;
        rc = rc ? rc : fs->ops->sync_dir(fs, folder);
        if (rc == 0 && numbered_path(path, folder, EXPIRED_PREFIX, files->expired))
            (void)fs->ops->unlink(fs, path);
    }
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = kept_segment_remove(d, &files->items[i]);
    return rc;
}
