// SPDX-License-Identifier: Apache-2.0
// Marks each call in a slot while it runs, and forwards it.
#include "storage/vfs_watch.h"

#include <stdalign.h>
#include <stdatomic.h>
#include <string.h>
#include "core/base/mem.h"
#include "core/base/path.h"

#define SLOT_BITS 7 // further calls at the same time are not watched
#define SLOTS (1U << SLOT_BITS)
#define UNWATCHED UINT16_MAX // as a directory
#define CHECK_BYTES 512

// 0 while free; else the tick at which the call began (bits 32-63), its directory (8-23) and kind (0-7).
struct slot {
    alignas(64) _Atomic uint64_t call;
    struct vfs_watch *watch; // constant
    uint64_t began;          // by its clock
};

struct vfs_watch {
    struct vfs fs;                // first: handed out
    struct vfs_ops ops;           // has the optional operations that `inner` has
    struct vfs *inner;            // does the work
    char **dirs;                  // without trailing slashes
    unsigned dirs_count;          // of them
    _Atomic uint32_t tick;        // starts at 1
    uint64_t (*now)(void *data);  // NULL: calls are not timed
    void *now_data;               // its argument
    _Atomic uint32_t *longest_ms; // for each directory
    struct slot slots[SLOTS];     // calls in progress
    atomic_uint refs;             // the creator's and one for each open file
};

struct watched_file {
    struct vfs_file file;   // first: handed out
    struct vfs_file *inner; // one reference
    uint16_t dir;           // index, or UNWATCHED
};

// ---- marks ------------------------------------------------------------------------------------------------
// The search starts at a slot chosen by the caller's stack, so threads rarely share a cache line.
static struct slot *enter(struct vfs_watch *w, uint16_t dir, enum vfs_watch_kind kind)
{
    uint64_t call =
        (uint64_t)atomic_load_explicit(&w->tick, memory_order_relaxed) << 32 | (uint64_t)dir << 8 | kind;
    uint64_t first = ((uintptr_t)&call >> 16) * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SLOT_BITS);
    for (unsigned i = 0; i < SLOTS && dir != UNWATCHED; i++) {
        struct slot *s = &w->slots[(first + i) % SLOTS];
        uint64_t vacant = 0;
        if (atomic_compare_exchange_strong_explicit(&s->call, &vacant, call, memory_order_acquire,
                                                    memory_order_relaxed)) {
            s->began = w->now ? w->now(w->now_data) : 0;
            return s;
        }
    }
    return NULL;
}

// Of two long calls that end at the same moment, either may count.
static int leave(struct slot *s, int result)
{
    if (!s)
        return result;
    struct vfs_watch *w = s->watch;
    uint32_t took_ms = w->now ? (uint32_t)((w->now(w->now_data) - s->began) / 1000) : 0;
    uint16_t dir = (uint16_t)(atomic_load_explicit(&s->call, memory_order_relaxed) >> 8);
    if (took_ms > 0 && took_ms > atomic_load(&w->longest_ms[dir]))
        atomic_store(&w->longest_ms[dir], took_ms);
    atomic_store_explicit(&s->call, 0, memory_order_release);
    return result;
}

// The innermost directory that holds `path`.
static uint16_t dir_of(const struct vfs_watch *w, const char *path)
{
    uint16_t found = UNWATCHED;
    for (uint16_t i = 0; i < w->dirs_count; i++) {
        size_t len = strlen(w->dirs[i]);
        if (strncmp(path, w->dirs[i], len) == 0 && (path[len] == '/' || path[len] == '\0') &&
            (found == UNWATCHED || len > strlen(w->dirs[found])))
            found = i;
    }
    return found;
}

static struct vfs_watch *watch_of(struct vfs *fs)
{
    return (struct vfs_watch *)fs;
}

static struct vfs_file *inner_of(struct vfs_file *f)
{
    return ((struct watched_file *)f)->inner;
}

static struct slot *enter_file(struct vfs_file *f, enum vfs_watch_kind kind)
{
    return enter(watch_of(f->fs), ((struct watched_file *)f)->dir, kind);
}

static struct slot *enter_path(struct vfs *fs, const char *path, enum vfs_watch_kind kind)
{
    return enter(watch_of(fs), dir_of(watch_of(fs), path), kind);
}

// ---- files ------------------------------------------------------------------------------------------------
// Closing a file that was removed frees its blocks.
static void watch_close(struct vfs_file *f)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    vfs_file_unref(inner_of(f));
    (void)leave(s, 0);
    vfs_watch_release(watch_of(f->fs));
    mem_free(f);
}

static void free_piece(struct rope_file *r)
{
    watch_close((struct vfs_file *)r);
}

static int read_piece(struct rope_file *r, void *buf, size_t len, uint64_t pos)
{
    struct rope_file *inner = &inner_of((struct vfs_file *)r)->rope;
    struct slot *s = enter_file((struct vfs_file *)r, VFS_WATCH_SMALL);
    return leave(s, inner->read(inner, buf, len, pos));
}

static struct vfs_file *wrap(struct vfs *fs, const char *path, struct vfs_file *inner)
{
    struct watched_file *f = mem_alloc(sizeof *f);
    *f = (struct watched_file){
        .file = {.rope = {.refs = 1, .fd = inner->rope.fd, .read = read_piece, .free = free_piece}, .fs = fs},
        .inner = inner,
        .dir = dir_of(watch_of(fs), path)};
    (void)atomic_fetch_add(&watch_of(fs)->refs, 1);
    return &f->file;
}

static int watch_open(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct vfs_file *f = NULL;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    int err = leave(s, inner->ops->open(inner, path, flags, &f, msg));
    if (err == 0)
        *out = wrap(fs, path, f);
    return err;
}

static int watch_lock(struct vfs *fs, const char *path, struct vfs_file **out)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct vfs_file *f = NULL;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    int err = leave(s, inner->ops->lock(inner, path, &f));
    if (err == 0)
        *out = wrap(fs, path, f);
    return err;
}

static int watch_cached(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    return inner_of(f)->fs->ops->cached(inner_of(f), pos, len);
}

static int watch_pread(struct vfs_file *f, void *buf, size_t len, uint64_t pos, size_t *got)
{
    struct slot *s = enter_file(f, VFS_WATCH_SMALL);
    return leave(s, inner_of(f)->fs->ops->pread(inner_of(f), buf, len, pos, got));
}

static int watch_pwritev(struct vfs_file *f, const struct iovec *iov, int count, uint64_t pos)
{
    struct slot *s = enter_file(f, VFS_WATCH_SMALL);
    return leave(s, inner_of(f)->fs->ops->pwritev(inner_of(f), iov, count, pos));
}

static int watch_size(struct vfs_file *f, uint64_t *out)
{
    struct slot *s = enter_file(f, VFS_WATCH_SMALL);
    return leave(s, inner_of(f)->fs->ops->size(inner_of(f), out));
}

static int watch_truncate(struct vfs_file *f, uint64_t size)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->truncate(inner_of(f), size));
}

static int watch_set_mtime(struct vfs_file *f, time_ms time)
{
    struct slot *s = enter_file(f, VFS_WATCH_SMALL);
    return leave(s, inner_of(f)->fs->ops->set_mtime(inner_of(f), time));
}

static int watch_allocate(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->allocate(inner_of(f), pos, len));
}

static int watch_sync(struct vfs_file *f)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->sync(inner_of(f)));
}

static int watch_write_back(struct vfs_file *f, uint64_t pos, uint64_t len, enum vfs_write_back mode)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->write_back(inner_of(f), pos, len, mode));
}

static int watch_readahead(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->readahead(inner_of(f), pos, len));
}

static int watch_sync_fs_since(struct vfs_file *f)
{
    struct slot *s = enter_file(f, VFS_WATCH_BULK);
    return leave(s, inner_of(f)->fs->ops->sync_fs_since(inner_of(f)));
}

// ---- names ------------------------------------------------------------------------------------------------
static int watch_sync_dir(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->sync_dir(inner, path));
}

static int watch_sync_fs(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->sync_fs(inner, path));
}

static int watch_mkdir(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    return leave(s, inner->ops->mkdir(inner, path));
}

static int watch_make_private(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    return leave(s, inner->ops->make_private(inner, path));
}

static int watch_rename(struct vfs *fs, const char *path, const char *to)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->rename(inner, path, to));
}

static int watch_link(struct vfs *fs, const char *path, const char *to)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->link(inner, path, to));
}

static int watch_unlink(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->unlink(inner, path));
}

static int watch_rmdir(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_BULK);
    return leave(s, inner->ops->rmdir(inner, path));
}

static int watch_stat(struct vfs *fs, const char *path, struct vfs_stat *out)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    return leave(s, inner->ops->stat(inner, path, out));
}

static int watch_space(struct vfs *fs, const char *path, uint64_t *free_bytes, uint64_t *total_bytes)
{
    struct vfs *inner = watch_of(fs)->inner;
    struct slot *s = enter_path(fs, path, VFS_WATCH_SMALL);
    return leave(s, inner->ops->space(inner, path, free_bytes, total_bytes));
}

static int watch_boot_id(struct vfs *fs, uint64_t *out)
{
    struct vfs *inner = watch_of(fs)->inner;
    return inner->ops->boot_id(inner, out);
}

static bool watch_lacks_inodes(struct vfs *fs, const char *path)
{
    struct vfs *inner = watch_of(fs)->inner;
    return inner->ops->lacks_inodes(inner, path);
}

static struct vfs_memory *watch_open_memory(struct vfs *fs, const char *name, size_t bytes_max)
{
    struct vfs *inner = watch_of(fs)->inner;
    return inner->ops->open_memory(inner, name, bytes_max);
}

struct listing {
    struct vfs_watch *watch;                                // whose
    uint16_t dir;                                           // that is listed
    struct slot *slot;                                      // held except while `each` runs
    int (*each)(void *data, const char *name, bool is_dir); // the caller's
    void *data;                                             // for it
};

static int list_cb(void *data, const char *name, bool is_dir)
{
    struct listing *l = data;
    (void)leave(l->slot, 0);
    int result = l->each(l->data, name, is_dir);
    l->slot = enter(l->watch, l->dir, VFS_WATCH_SMALL);
    return result;
}

static int watch_list(struct vfs *fs, const char *path, int (*each)(void *, const char *, bool), void *data)
{
    struct vfs_watch *w = watch_of(fs);
    struct listing l = {.watch = w, .dir = dir_of(w, path), .each = each, .data = data};
    l.slot = enter(w, l.dir, VFS_WATCH_SMALL);
    int err = w->inner->ops->list(w->inner, path, list_cb, &l);
    return leave(l.slot, err);
}

// ---- the watch --------------------------------------------------------------------------------------------
_Static_assert(sizeof(struct vfs_ops) == 29 * sizeof(void *), "forward the new operation in watched_ops");

static struct vfs_ops watched_ops(const struct vfs_ops *inner)
{
    return (struct vfs_ops){.name = inner->name,
                            .open = watch_open,
                            .close = watch_close,
                            .lock = watch_lock,
                            .list = watch_list,
                            .cached = watch_cached,
                            .pread = watch_pread,
                            .pwritev = watch_pwritev,
                            .size = watch_size,
                            .truncate = watch_truncate,
                            .set_mtime = inner->set_mtime ? watch_set_mtime : NULL,
                            .allocate = watch_allocate,
                            .sync = watch_sync,
                            .write_back = watch_write_back,
                            .readahead = watch_readahead,
                            .sync_fs_since = inner->sync_fs_since ? watch_sync_fs_since : NULL,
                            .sync_dir = watch_sync_dir,
                            .sync_fs = watch_sync_fs,
                            .boot_id = inner->boot_id ? watch_boot_id : NULL,
                            .lacks_inodes = inner->lacks_inodes ? watch_lacks_inodes : NULL,
                            .mkdir = watch_mkdir,
                            .make_private = inner->make_private ? watch_make_private : NULL,
                            .rename = watch_rename,
                            .link = watch_link,
                            .unlink = watch_unlink,
                            .rmdir = watch_rmdir,
                            .stat = watch_stat,
                            .space = watch_space,
                            .open_memory = inner->open_memory ? watch_open_memory : NULL};
}

struct vfs_watch *vfs_watch_create(struct vfs *inner, const char *const *dirs, unsigned count)
{
    struct vfs_watch *w = mem_aligned(alignof(struct vfs_watch), sizeof *w);
    *w = (struct vfs_watch){.fs.ops = &w->ops,
                            .ops = watched_ops(inner->ops),
                            .inner = inner,
                            .dirs = mem_calloc(count + 1, sizeof *w->dirs),
                            .dirs_count = count,
                            .tick = 1,
                            .longest_ms = mem_calloc(count + 1, sizeof *w->longest_ms),
                            .refs = 1};
    for (unsigned i = 0; i < SLOTS; i++)
        w->slots[i].watch = w;
    for (unsigned i = 0; i < count; i++) {
        w->dirs[i] = mem_strdup(dirs[i]);
        for (size_t len = strlen(dirs[i]); len > 0 && dirs[i][len - 1] == '/'; len--)
            w->dirs[i][len - 1] = '\0';
    }
    return w;
}

void vfs_watch_release(struct vfs_watch *w)
{
    if (atomic_fetch_sub(&w->refs, 1) > 1)
        return;
    for (unsigned i = 0; i < w->dirs_count; i++)
        mem_free(w->dirs[i]);
    mem_free(w->longest_ms);
    mem_free(w->dirs);
    mem_free(w);
}

struct vfs *vfs_watch_fs(struct vfs_watch *w)
{
    return &w->fs;
}

void vfs_watch_set_clock(struct vfs_watch *w, uint64_t (*now)(void *data), void *data)
{
    w->now = now;
    w->now_data = data;
}

void vfs_watch_tick(struct vfs_watch *w, struct vfs_watch_ages *ages)
{
    uint32_t now = atomic_load(&w->tick);
    for (unsigned i = 0; i < w->dirs_count; i++)
        ages[i] = (struct vfs_watch_ages){.longest_ms = atomic_exchange(&w->longest_ms[i], 0)};
    for (unsigned i = 0; i < SLOTS; i++) {
        uint64_t call = atomic_load_explicit(&w->slots[i].call, memory_order_relaxed);
        uint32_t *oldest = &ages[(uint16_t)(call >> 8)].ticks[(uint8_t)call],
                 age = now - (uint32_t)(call >> 32);
        if (call != 0 && age > *oldest)
            *oldest = age;
    }
    atomic_store(&w->tick, now == UINT32_MAX ? 1 : now + 1);
}

void vfs_watch_check(struct vfs_watch *w, unsigned dir, const char *name)
{
    char *path = path_join(w->dirs[dir], name), bytes[CHECK_BYTES];
    struct vfs_file *f;
    size_t got;
    struct slot *s = enter(w, (uint16_t)dir, VFS_WATCH_CHECK);
    if (w->inner->ops->open(w->inner, path, VFS_READ | VFS_DIRECT, &f, NULL) == 0) {
        (void)w->inner->ops->pread(f, bytes, sizeof bytes, 0, &got);
        vfs_file_unref(f);
    }
    (void)leave(s, 0);
    mem_free(path);
}
