// SPDX-License-Identifier: Apache-2.0
// Listing a partition's directory and clearing up what a crash left in it.
//
// Compaction writes *.cleaned, renames them all to *.swap, takes the old files away (*.deleted) and strips
// .swap. So: a .cleaned that is left means that not all were renamed: drop the .cleaned and every .swap at or
// above the lowest of them; .swap without .cleaned is a complete set: old segments in its range go, and .swap
// is stripped.
#include "storage/log/log_files.h"
#include <stdlib.h>
#include "core/base/mem.h"
#include "storage/format/epoch_cache.h"
#include "storage/log/segment_reader.h"
#include "storage/small_file.h"

struct found {
    struct layout_name what; // parsed
    char *name;              // mem_alloc
};
struct listing {
    struct found *list; // every file of a segment, whatever its state
    unsigned count, cap;
    struct log_files *out; // takes the files that count by their presence
    bool unsettled;
};

static int collect(void *data, const char *name, bool is_dir)
{
    struct listing *l = data;
    struct layout_name what = layout_parse(name);
    l->out->has_gap_limit |= strcmp(name, LOG_GAP_LIMIT_NAME) == 0;
    l->out->has_epoch_limit |= strcmp(name, LOG_EPOCH_LIMIT_NAME) == 0;
    l->out->has_damage |= strcmp(name, LOG_DAMAGE_NAME) == 0;
    l->out->has_restored |= strcmp(name, LOG_RESTORED_NAME) == 0;
    l->out->has_unreported |= strcmp(name, LOG_UNREPORTED_NAME) == 0;
    l->out->has_epochs |= strcmp(name, EPOCH_CACHE_NAME) == 0;
    l->unsettled |= strcmp(name, LOG_UNSETTLED_NAME) == 0;
    if (is_dir || (what.kind == LAYOUT_OTHER && what.state != LAYOUT_TMP))
        return 0;
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 16;
        l->list = mem_realloc(l->list, l->cap * sizeof(*l->list));
    }
    l->list[l->count++] = (struct found){what, mem_strdup(name)};
    return 0;
}

static void listing_fini(struct listing *l)
{
    for (unsigned i = 0; i < l->count; i++)
        mem_free(l->list[i].name);
    mem_free(l->list);
}

static int remove_file(struct vfs *fs, const char *dir, struct found *f, bool *changed, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, dir, f->name))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    int rc = fs->ops->unlink(fs, path);
    f->what.kind = LAYOUT_OTHER;
    *changed = true;
    return rc && rc != ERR_NOTFOUND ? err_set(msg, rc, "cannot remove %s: %s", path, err_text(rc)) : 0;
}

// Offset after the last good batch of a swap file, or the last old message if Apache Kafka was compacting.
static int swap_end(struct vfs *fs, const char *dir, const struct found *f, log_offset *end,
                    struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, dir, f->name))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    struct vfs_file *file;
    uint64_t size = 0;
    int rc = fs->ops->open(fs, path, VFS_READ, &file, msg);
    if (rc)
        return rc;
    rc = fs->ops->size(file, &size);
    *end = f->what.offset + 1; // an empty one still replaces the segment of its name
    struct segment_reader r;
    struct slice b;
    segment_reader_init(&r, &(struct segment){.base = f->what.offset, .size = size, .epoch_limit = INT64_MAX},
                        file);
    vfs_file_unref(file);
    r.compacted = true;
    while (segment_reader_next(&r, &b) != ERR_NOTFOUND)
        *end = r.next > *end ? r.next : *end;
    segment_reader_fini(&r);
    return rc ? err_set(msg, rc, "cannot read %s: %s", path, err_text(rc)) : 0;
}

// Removes the old segments that a .log.swap replaces. Later ones of which nothing had survived may stay;
// the next compaction removes them again.
static int remove_replaced(const struct segment_place *at, struct listing *l, const struct found *swap,
                           bool *changed, struct errmsg *msg)
{
    log_offset end = -1;
    int rc = swap_end(at->fs, at->dir, swap, &end, msg);
    if (rc == 0) // the process may have died before the commit was on disk
        rc = segment_sync_names(at, msg);
    for (unsigned i = 0; i < l->count && rc == 0; i++) {
        const struct layout_name *w = &l->list[i].what;
        if (w->kind < LAYOUT_SNAPSHOT && w->state == LAYOUT_PLAIN && w->offset >= swap->what.offset &&
            w->offset < end)
            rc = remove_file(at->fs, at->dir, &l->list[i], changed, msg);
    }
    return rc ? rc : segment_sync_names(at, msg);
}

static int by_file_offset(const void *a, const void *b)
{
    const struct layout_name *x = &((const struct found *)a)->what, *y = &((const struct found *)b)->what;
    if (x->offset != y->offset)
        return x->offset < y->offset ? -1 : 1;
    return strcmp(((const struct found *)a)->name, ((const struct found *)b)->name);
}

// Renames the swap files. The .log goes first, as after another crash indexes beside a .log.swap would pass
// for old ones. The oldest goes first, as Apache Kafka deletes every segment between two swap files.
static int finish_swaps(const struct segment_place *at, struct listing *l, bool *changed, struct errmsg *msg)
{
    qsort(l->list, l->count, sizeof *l->list, by_file_offset);
    for (unsigned kind = LAYOUT_LOG; kind < LAYOUT_KINDS; kind++) {
        for (struct found *f = l->list; f < l->list + l->count; f++) {
            if (f->what.kind != kind || f->what.state != LAYOUT_SWAP)
                continue;
            int rc = kind == LAYOUT_LOG ? remove_replaced(at, l, f, changed, msg) : 0;
            if (rc == 0)
                rc = segment_rename_file(f->what.offset, at, f->what.kind, LAYOUT_SWAP, LAYOUT_PLAIN, msg);
            if (rc)
                return rc;
            f->what.state = LAYOUT_PLAIN;
            *strrchr(f->name, '.') = '\0';
            *changed = true;
        }
    }
    return 0;
}

// Removes incomplete swap files durably, before the .cleaned file that marks them as incomplete goes.
static int drop_incomplete_swaps(const struct segment_place *at, struct listing *l, struct errmsg *msg)
{
    log_offset lowest_cleaned = INT64_MAX;
    for (unsigned i = 0; i < l->count; i++) {
        const struct layout_name *w = &l->list[i].what;
        if (w->kind != LAYOUT_OTHER && w->state == LAYOUT_CLEANED && w->offset < lowest_cleaned)
            lowest_cleaned = w->offset;
    }
    int rc = 0;
    bool removed = false;
    for (unsigned i = 0; i < l->count && rc == 0; i++)
        if (l->list[i].what.state == LAYOUT_SWAP && l->list[i].what.offset >= lowest_cleaned)
            rc = remove_file(at->fs, at->dir, &l->list[i], &removed, msg);
    return rc == 0 && removed ? segment_sync_names(at, msg) : rc;
}

static int clear_up(struct vfs *fs, const char *dir, struct listing *l, bool *changed, struct errmsg *msg)
{
    if (l->count == 0)
        return 0;
    struct segment_place at = segment_place_of(fs, NULL, dir);
    int rc = drop_incomplete_swaps(&at, l, msg);
    for (unsigned i = 0; i < l->count && rc == 0; i++) {
        enum layout_state state = l->list[i].what.state;
        if (state == LAYOUT_DELETE || state == LAYOUT_CLEANED || state == LAYOUT_TMP)
            rc = remove_file(fs, dir, &l->list[i], changed, msg);
    }
    return rc ? rc : finish_swaps(&at, l, changed, msg);
}

static void note_deleted(struct vfs *fs, const char *dir, const struct found *f, struct log_files *out)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    if (!layout_join(path, dir, f->name) || fs->ops->stat(fs, path, &st) != 0) {
        out->retired = INT64_MAX;
        return;
    }
    out->deleted[out->deleted_count++] = (struct log_deleted_file){f->what.offset, st.size};
    out->retired = f->what.offset > out->retired ? f->what.offset : out->retired;
}

static int note_retired(struct vfs *fs, const char *dir, const struct listing *l, struct log_files *out,
                        struct errmsg *msg)
{
    out->retired = l->unsettled ? INT64_MAX : -1;
    out->deleted = mem_calloc(l->count + 1, sizeof *out->deleted);
    for (unsigned i = 0; i < l->count; i++) {
        const struct layout_name *w = &l->list[i].what;
        if (w->kind == LAYOUT_LOG && w->state == LAYOUT_DELETE)
            note_deleted(fs, dir, &l->list[i], out);
        if (w->kind == LAYOUT_LOG && w->state == LAYOUT_SWAP)
            out->retired = INT64_MAX;
    }
    char path[LAYOUT_PATH_BYTES];
    if (out->retired < 0 || l->unsettled || !layout_join(path, dir, LOG_UNSETTLED_NAME))
        return 0;
    int rc = small_file_write(fs, path, SLICE_LIT(""), msg);
    if (rc == ERR_NOSPACE && layout_join(path, dir, CHECKSUMS_NAME))
        rc = small_file_remove(fs, path, msg);
    return rc;
}

static int by_base(const void *a, const void *b)
{
    const struct log_file_set *x = a, *y = b;
    return x->base < y->base ? -1 : x->base > y->base;
}

static int by_offset(const void *a, const void *b)
{
    log_offset x = *(const log_offset *)a, y = *(const log_offset *)b;
    return x < y ? -1 : x > y;
}

static struct log_file_set *find_set(struct log_files *f, log_offset base)
{
    struct log_file_set key = {.base = base};
    return f->sets_count ? bsearch(&key, f->sets, f->sets_count, sizeof(key), by_base) : NULL;
}

int log_files_list(struct vfs *fs, const char *dir, struct log_files *out, struct errmsg *msg)
{
    *out = (struct log_files){.orphan = INT64_MAX};
    struct listing l = {.out = out};
    int rc = fs->ops->list(fs, dir, collect, &l);
    if (rc)
        rc = err_set(msg, rc, "cannot list %s: %s", dir, err_text(rc));
    else
        rc = note_retired(fs, dir, &l, out, msg);
    if (rc == 0)
        rc = clear_up(fs, dir, &l, &out->changed, msg);
    out->sets = mem_calloc(l.count + 1, sizeof(*out->sets));
    out->snapshots = mem_calloc(l.count + 1, sizeof(*out->snapshots));
    for (unsigned i = 0; i < l.count; i++) {
        const struct layout_name *w = &l.list[i].what;
        if (w->kind == LAYOUT_LOG)
            out->sets[out->sets_count++].base = w->offset;
        else if (w->kind == LAYOUT_SNAPSHOT)
            out->snapshots[out->snapshots_count++] = w->offset;
    }
    qsort(out->sets, out->sets_count, sizeof(*out->sets), by_base);
    qsort(out->snapshots, out->snapshots_count, sizeof(*out->snapshots), by_offset);
    for (unsigned i = 0; i < l.count && rc == 0; i++) {
        struct found *f = &l.list[i];
        if (f->what.kind == LAYOUT_OTHER || f->what.kind == LAYOUT_SNAPSHOT)
            continue;
        struct log_file_set *set = find_set(out, f->what.offset);
        if (set) {
            set->has[f->what.kind] = true;
        } else { // an index without its log
            out->orphan = f->what.offset < out->orphan ? f->what.offset : out->orphan;
            rc = remove_file(fs, dir, f, &out->changed, msg);
        }
    }
    listing_fini(&l);
    if (rc)
        log_files_fini(out);
    return rc;
}

void log_files_fini(struct log_files *f)
{
    mem_free(f->sets);
    mem_free(f->snapshots);
    mem_free(f->deleted);
    *f = (struct log_files){0};
}
