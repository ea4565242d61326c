// SPDX-License-Identifier: Apache-2.0
// Moves what a truncation removes into cutoff files.
#include "storage/aside/log_keep.h"

#include "core/base/mem.h"
#include "storage/aside/log_aside.h"
#include "storage/log/log_holes.h"
#include "storage/aside/log_salvage.h"

#define NAME_TRIES_MAX 1000 // a clock that was set back can repeat a name

static int free_path(const struct plog_keep *k, enum aside_reason reason, log_offset offset,
                     char path[LAYOUT_PATH_BYTES])
{
    struct vfs *fs = log_dir_fs(k->dir);
    struct cutoff_name name = {.offset = offset,
                               .reason = reason,
                               .time = k->now > 0 ? k->now : 0,
                               .fork = k->fork,
                               .begin = k->begin};
    for (int i = 0; i < NAME_TRIES_MAX; i++, name.time++) {
        char text[CUTOFF_NAME_BYTES];
        struct vfs_stat st;
        cutoff_name_format(&name, text);
        if (!layout_join(path, k->path, text))
            return ERR_TOO_LARGE;
        int rc = fs->ops->stat(fs, path, &st);
        if (rc)
            return rc == ERR_NOTFOUND ? 0 : rc;
    }
    return ERR_EXISTS;
}

// Of segment `i`, from the batch that holds `offset`.
static int add_part(struct partition_log *log, struct plog_keep *k, unsigned i, log_offset offset,
                    struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct plog_kept_part *part = &k->parts[k->parts_count];
    struct plog_found found;
    int rc = plog__find(log, i, offset, &found, msg);
    if (rc == 0)
        rc = plog__open(log, s, &part->range.file, msg);
    if (rc)
        return rc;
    part->range.pos = found.pos;
    part->range.len = (size_t)(s->size - found.pos);
    part->offset = k->reason == ASIDE_TAIL && offset < found.base ? offset : found.base;
    k->parts_count++;
    k->parts_bytes += part->range.len;
    return 0;
}

// Sets k->begin, and *from to where the copy begins. Damage that hides the producers must not keep the rest
// from being saved.
static int find_tail_start(struct partition_log *log, struct plog_keep *k, log_offset *from,
                           struct errmsg *msg)
{
    log_offset fork = *from = k->fork;
    k->begin = log->no_producers ? fork : 0;
    if (fork < plog__load(&log->start)) // its segments may still have deleted records
        k->begin = plog__load(&log->start);
    if (log->no_producers || fork <= plog__load(&log->start))
        return 0;
    struct producer_states *states = producer_states_new();
    int rc = plog__producers_at(log, fork, states, msg);
    log_offset open = rc == 0 ? producer_states_first_open(states) : -1;
    producer_states_free(states);
    if (open >= 0 && open < fork)
        *from = open;
    if (rc == 0)
        k->begin = *from;
    return rc == ERR_CORRUPT ? 0 : rc;
}

// Sets *first to the first segment that is renamed. A log that survives the cut keeps its first one.
static int add_tail_parts(struct partition_log *log, struct plog_keep *k, unsigned *first, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    log_offset from;
    int rc = find_tail_start(log, k, &from, msg);
    *first = plog__segment_index(log, k->fork);
    bool stays = *first == 0 && !k->restart && plog__survives_cut(log, k->offset);
    if (stays || k->fork > l->segments[*first]->base)
        ++*first;
    k->copied_below = *first < l->count ? l->segments[*first]->base : INT64_MAX;
    for (unsigned i = plog__segment_index(log, from); i < *first && rc == 0; i++)
        rc = add_part(log, k, i, from > l->segments[i]->base ? from : l->segments[i]->base, msg);
    return rc;
}

static log_offset kept_from(const struct plog_keep *k)
{
    return k->reason == ASIDE_TAIL ? k->fork : k->offset;
}

int plog_keep_begin(struct partition_log *log, struct plog_keep *k, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    k->dir = log->dir;
    k->generation = l->generation;
    k->end = plog__load(&log->end);
    plog__dir(log, k->path);
    if (l->count == 0 || (kept_from(k) >= k->end && !k->whole))
        return 0;
    unsigned first = k->whole ? 0 : plog__segment_index(log, k->offset);
    k->parts = mem_calloc(l->count, sizeof *k->parts);
    if (k->reason == ASIDE_TAIL)
        rc = add_tail_parts(log, k, &first, msg);
    else if (!k->restart && plog__survives_cut(log, k->offset) &&
             (k->offset > l->segments[first]->base || first == 0))
        rc = add_part(log, k, first++, k->offset, msg); // what stays in the log is not copied
    k->unsynced = mem_calloc(l->count, sizeof(struct vfs_file *));
    for (unsigned i = k->reason == ASIDE_TAIL && k->restart ? 0 : first; i < l->count && rc == 0; i++) {
        if (l->segments[i]->synced >= l->segments[i]->size)
            continue;
        rc = plog__open(log, l->segments[i], &k->unsynced[k->unsynced_count], msg);
        k->unsynced_count += rc == 0;
    }
    return rc;
}

static int try_copy(struct plog_keep *k, const struct plog_kept_part *part)
{
    char path[LAYOUT_PATH_BYTES];
    bool zeros;
    const struct plog_range *r = &part->range;
    int rc = log_dir__has_room(k->dir, r->len) ? free_path(k, k->reason, part->offset, path) : ERR_NOSPACE;
    return rc ? rc : log_salvage_copy(r->file, r->pos, r->pos + r->len, k->path, path, &zeros);
}

static int copy_part(struct plog_keep *k, const struct plog_kept_part *part)
{
    size_t len = part->range.len;
    int rc = len > 0 ? try_copy(k, part) : 0;
    if (rc == ERR_NOSPACE && log_aside_make_room(k->dir, len, k->reason, &k->dropped_bytes))
        rc = try_copy(k, part);
    k->kept_bytes += rc == 0 ? len : 0;
    k->dropped_bytes += rc == ERR_NOSPACE && !k->needs_room ? len : 0;
    return rc;
}

static bool goes_on(const struct plog_keep *k, int rc)
{
    return rc == 0 || (rc == ERR_NOSPACE && !k->needs_room);
}

int plog_keep_run(struct plog_keep *k, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(k->dir);
    int rc =
        file_cache_sync_dir(k->dir->files, fs, log_dir_path(k->dir)); // the partition's directory may be new
    for (unsigned i = 0; i < k->unsynced_count && rc == 0; i++)
        rc = plog__sync(k->unsynced[i]);
    uint64_t bytes = k->parts_bytes;
    // Else each attempt would leave another copy of the first parts.
    if (rc == 0 && k->needs_room && bytes > 0 && !log_dir__has_room(k->dir, bytes) &&
        !log_aside_make_room(k->dir, bytes, k->reason, &k->dropped_bytes))
        rc = ERR_NOSPACE;
    for (unsigned i = 0; i < k->parts_count && goes_on(k, rc); i++)
        rc = copy_part(k, &k->parts[i]);
    if (goes_on(k, rc))
        return 0;
    if (rc == ERR_IO)
        log_dir_offline(k->dir, "cannot keep the truncated records of %s: %s", k->path, err_text(rc));
    return err_set(msg, rc, "cannot keep the truncated records of %s: %s", k->path, err_text(rc));
}

static void release_files(struct plog_keep *k)
{
    while (k->unsynced_count > 0)
        vfs_file_unref(k->unsynced[--k->unsynced_count]);
    while (k->parts_count > 0)
        plog_range_release(&k->parts[--k->parts_count].range);
}

int plog_keep_cut(struct partition_log *log, struct plog_keep *k, struct errmsg *msg)
{
    release_files(k); // a truncation that finds no descriptor halfway takes the directory offline
    if (log->dir != k->dir || !log->loaded || log->loaded->generation != k->generation ||
        plog__load(&log->end) != k->end)
        return err_set(msg, ERR_AGAIN, "the log changed while its end was being set aside");
    return k->restart ? plog__truncate_fully(log, k->offset, k, msg)
                      : plog__truncate_to(log, k->offset, k, msg);
}

int plog__keep_segment(struct plog_keep *k, const struct segment *s, log_offset end, struct errmsg *msg)
{
    bool is_in_front = (end <= kept_from(k) && !k->whole) || s->base < k->copied_below;
    if (s->size == 0 || (is_in_front && k->reason != ASIDE_TAIL))
        return 0;
    struct vfs *fs = log_dir_fs(k->dir);
    char from[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    int rc = ERR_TOO_LARGE;
    if (layout_path(from, k->path, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        rc = free_path(k, is_in_front ? ASIDE_REPLACED : k->reason, s->base, to);
    if (rc == 0)
        rc = fs->ops->rename(fs, from, to);
    if (is_in_front && (rc == 0 || rc == ERR_NOSPACE))
        return 0;
    k->kept_bytes += rc == 0 ? s->size : 0;
    k->dropped_bytes += rc == ERR_NOSPACE && !k->needs_room ? s->size : 0;
    if (goes_on(k, rc) || rc == ERR_NOTFOUND)
        return 0;
    return err_set(msg, rc, "cannot set %s aside: %s", from, err_text(rc));
}

void plog_keep_fini(struct plog_keep *k)
{
    release_files(k);
    mem_free(k->unsynced);
    mem_free(k->parts);
}
