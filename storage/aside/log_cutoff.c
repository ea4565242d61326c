// SPDX-License-Identifier: Apache-2.0
// Moves what a truncation removes into cutoff files.
#include "storage/aside/log_cutoff.h"

#include "core/base/mem.h"
#include "storage/aside/log_aside.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/aside/log_salvage.h"

#define NAME_TRIES_MAX 1000 // a clock that was set back can repeat a name

static int free_path(const struct plog_cutoff *c, enum aside_reason reason, log_offset offset,
                     char path[LAYOUT_PATH_BYTES])
{
    struct vfs *fs = log_dir_fs(c->dir);
    struct cutoff_name name = {.offset = offset,
                               .reason = reason,
                               .time = c->now > 0 ? c->now : 0,
                               .fork = c->fork,
                               .begin = c->begin};
    for (int i = 0; i < NAME_TRIES_MAX; i++, name.time++) {
        char text[CUTOFF_NAME_BYTES];
        struct vfs_stat st;
        cutoff_name_format(&name, text);
        if (!layout_join(path, c->path, text))
            return ERR_TOO_LARGE;
        int rc = fs->ops->stat(fs, path, &st);
        if (rc)
            return rc == ERR_NOTFOUND ? 0 : rc;
    }
    return ERR_EXISTS;
}

// Of segment `i`, from the batch that holds `offset`.
static int add_part(struct partition_log *log, struct plog_cutoff *c, unsigned i, log_offset offset,
                    struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct plog_cutoff_part *part = &c->parts[c->parts_count];
    struct plog_found found;
    int rc = plog__find(log, i, offset, &found, msg);
    if (rc == 0)
        rc = plog__open(log, s, &part->range.file, msg);
    if (rc)
        return rc;
    part->range.pos = found.pos;
    part->range.len = (size_t)(s->size - found.pos);
    part->offset = c->reason == ASIDE_TAIL && offset < found.base ? offset : found.base;
    c->parts_count++;
    c->parts_bytes += part->range.len;
    return 0;
}

// Sets *start to the first offset of the transactions that are open at `fork`, if that is lower.
static int lower_to_open(struct partition_log *log, log_offset fork, log_offset *start, struct errmsg *msg)
{
    struct producer_states *states = producer_states_new();
    int rc = plog__producers_at(log, fork, states, msg);
    log_offset open = rc == 0 ? producer_states_first_open(states) : -1;
    producer_states_free(states);
    if (open >= 0 && open < fork)
        *start = open;
    return rc;
}

int plog_find_tail_start(struct partition_log *log, log_offset fork, log_offset *start, struct errmsg *msg)
{
    *start = fork;
    if (log->no_producers || log->loaded->count == 0 || fork < plog__load(&log->start))
        return 0;
    int rc = lower_to_open(log, fork, start, msg);
    return rc == ERR_CORRUPT ? 0 : rc;
}

struct log_dir *plog_cutoff_place(const struct partition_log *log, char path[LAYOUT_PATH_BYTES])
{
    plog__dir(log, path);
    return log->dir;
}

bool plog_cutoff_make_room(struct log_dir *dir, uint64_t bytes, enum aside_reason reason, uint64_t *evicted)
{
    return bytes == 0 || log_dir__has_room(dir, bytes) || log_aside_make_room(dir, bytes, reason, evicted);
}

// Sets c->begin, and *from to where the copy begins. Damage that hides the producers must not keep the rest
// from being saved.
static int find_tail_start(struct partition_log *log, struct plog_cutoff *c, log_offset *from,
                           struct errmsg *msg)
{
    log_offset fork = *from = c->fork;
    c->begin = log->no_producers ? fork : 0;
    if (fork < plog__load(&log->start)) // its segments may still have deleted records
        c->begin = plog__load(&log->start);
    if (log->no_producers || fork <= plog__load(&log->start))
        return 0;
    int rc = lower_to_open(log, fork, from, msg);
    if (rc == 0)
        c->begin = *from;
    return rc == ERR_CORRUPT ? 0 : rc;
}

// Sets *first to the first segment that is renamed. A log that survives the cut keeps its first one.
static int add_tail_parts(struct partition_log *log, struct plog_cutoff *c, unsigned *first,
                          struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    log_offset from;
    int rc = find_tail_start(log, c, &from, msg);
    *first = plog__segment_index(log, c->fork);
    bool stays = *first == 0 && !c->restart && plog__survives_cut(log, c->offset);
    if (stays || c->fork > l->segments[*first]->base)
        ++*first;
    c->copied_below = *first < l->count ? l->segments[*first]->base : INT64_MAX;
    for (unsigned i = plog__segment_index(log, from); i < *first && rc == 0; i++)
        rc = add_part(log, c, i, from > l->segments[i]->base ? from : l->segments[i]->base, msg);
    return rc;
}

static log_offset saved_from(const struct plog_cutoff *c)
{
    return c->reason == ASIDE_TAIL ? c->fork : c->offset;
}

int plog_cutoff_begin(struct partition_log *log, struct plog_cutoff *c, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    c->dir = plog_cutoff_place(log, c->path);
    c->generation = l->generation;
    c->end = plog__load(&log->end);
    if (l->count == 0 || (saved_from(c) >= c->end && !c->whole))
        return 0;
    unsigned first = c->whole ? 0 : plog__segment_index(log, c->offset);
    c->parts = mem_calloc(l->count, sizeof *c->parts);
    if (c->reason == ASIDE_TAIL)
        rc = add_tail_parts(log, c, &first, msg);
    else if (!c->restart && plog__survives_cut(log, c->offset) &&
             (c->offset > l->segments[first]->base || first == 0))
        rc = add_part(log, c, first++, c->offset, msg); // what stays in the log is not copied
    c->unsynced = mem_calloc(l->count, sizeof(struct vfs_file *));
    for (unsigned i = c->reason == ASIDE_TAIL && c->restart ? 0 : first; i < l->count && rc == 0; i++) {
        if (l->segments[i]->synced >= l->segments[i]->size)
            continue;
        rc = plog__open(log, l->segments[i], &c->unsynced[c->unsynced_count], msg);
        c->unsynced_count += rc == 0;
    }
    return rc;
}

static int try_copy(struct plog_cutoff *c, const struct plog_cutoff_part *part)
{
    char path[LAYOUT_PATH_BYTES];
    bool zeros;
    const struct plog_range *r = &part->range;
    int rc = log_dir__has_room(c->dir, r->len) ? free_path(c, c->reason, part->offset, path) : ERR_NOSPACE;
    return rc ? rc : log_salvage_copy(r->file, r->pos, r->pos + r->len, c->path, path, &zeros);
}

static int copy_part(struct plog_cutoff *c, const struct plog_cutoff_part *part)
{
    size_t len = part->range.len;
    int rc = len > 0 ? try_copy(c, part) : 0;
    if (rc == ERR_NOSPACE && log_aside_make_room(c->dir, len, c->reason, &c->dropped_bytes))
        rc = try_copy(c, part);
    c->saved_bytes += rc == 0 ? len : 0;
    c->dropped_bytes += rc == ERR_NOSPACE && !c->needs_room ? len : 0;
    return rc;
}

static bool goes_on(const struct plog_cutoff *c, int rc)
{
    return rc == 0 || (rc == ERR_NOSPACE && !c->needs_room);
}

int plog_cutoff_run(struct plog_cutoff *c, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(c->dir);
    int rc =
        file_cache_sync_dir(c->dir->files, fs, log_dir_path(c->dir)); // the partition's directory may be new
    for (unsigned i = 0; i < c->unsynced_count && rc == 0; i++)
        rc = plog__sync(c->unsynced[i]);
    // Else each attempt would leave another copy of the first parts.
    if (rc == 0 && c->needs_room &&
        !plog_cutoff_make_room(c->dir, c->parts_bytes, c->reason, &c->dropped_bytes))
        rc = ERR_NOSPACE;
    for (unsigned i = 0; i < c->parts_count && goes_on(c, rc); i++)
        rc = copy_part(c, &c->parts[i]);
    if (goes_on(c, rc))
        return 0;
    if (rc == ERR_IO)
        log_dir_offline(c->dir, "cannot keep the truncated records of %s: %s", c->path, err_text(rc));
    return err_set(msg, rc, "cannot keep the truncated records of %s: %s", c->path, err_text(rc));
}

static void release_files(struct plog_cutoff *c)
{
    while (c->unsynced_count > 0)
        vfs_file_unref(c->unsynced[--c->unsynced_count]);
    while (c->parts_count > 0)
        plog_range_release(&c->parts[--c->parts_count].range);
}

int plog_truncate_to_cutoff(struct partition_log *log, struct plog_cutoff *c, struct errmsg *msg)
{
    release_files(c); // a truncation that finds no descriptor halfway takes the directory offline
    if (log->dir != c->dir || !log->loaded || log->loaded->generation != c->generation ||
        plog__load(&log->end) != c->end)
        return err_set(msg, ERR_AGAIN, "the log changed while its end was being set aside");
    return c->restart ? plog__truncate_fully(log, c->offset, c, msg)
                      : plog__truncate_to(log, c->offset, c, msg);
}

int plog__cutoff_save_segment(struct plog_cutoff *c, const struct segment *s, log_offset end,
                              struct errmsg *msg)
{
    bool is_in_front = (end <= saved_from(c) && !c->whole) || s->base < c->copied_below;
    if (s->size == 0 || (is_in_front && c->reason != ASIDE_TAIL))
        return 0;
    struct vfs *fs = log_dir_fs(c->dir);
    char from[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    int rc = ERR_TOO_LARGE;
    if (layout_path(from, c->path, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        rc = free_path(c, is_in_front ? ASIDE_REPLACED : c->reason, s->base, to);
    if (rc == 0)
        rc = fs->ops->rename(fs, from, to);
    if (is_in_front && (rc == 0 || rc == ERR_NOSPACE))
        return 0;
    c->saved_bytes += rc == 0 ? s->size : 0;
    c->dropped_bytes += rc == ERR_NOSPACE && !c->needs_room ? s->size : 0;
    if (goes_on(c, rc) || rc == ERR_NOTFOUND)
        return 0;
    return err_set(msg, rc, "cannot set %s aside: %s", from, err_text(rc));
}

void plog_cutoff_fini(struct plog_cutoff *c)
{
    release_files(c);
    mem_free(c->unsynced);
    mem_free(c->parts);
}
