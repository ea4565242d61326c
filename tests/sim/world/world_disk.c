// SPDX-License-Identifier: Apache-2.0
// The disk of a simulated host: the faulty disk, with its memory kept out of the node's heap, its open files
// given back at a crash, and crashes that fall on its calls.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "storage/vfs_memory.h"
#include "tests/sim/world/world_priv.h"

static struct world_host *host_of(struct vfs *fs)
{
    return ((struct world_disk_fs *)fs)->host;
}
static struct vfs *inner(struct vfs *fs)
{
    return vfs_faulty_fs(host_of(fs)->disk);
}

// Runs a call of the disk with memory booked to nobody.
#define OUTSIDE(h, call)                                                                                     \
    __extension__({                                                                                          \
        struct node *was_ = world_enter_none((h)->w);                                                        \
        int rc_ = (call);                                                                                    \
        world_leave((h)->w, was_);                                                                           \
        rc_;                                                                                                 \
    })

static void note_open(struct world_host *h, struct vfs_file *f)
{
    f->fs = &h->fs.fs;
    MUST(h->open_count < sizeof h->open / sizeof h->open[0]);
    h->open[h->open_count++] = f;
}

static void forget_open(struct world_host *h, struct vfs_file *f)
{
    for (unsigned i = h->open_count; i-- > 0;) { // young ones go first
        if (h->open[i] == f) {
            h->open[i] = h->open[--h->open_count];
            return;
        }
    }
}

// The last reference goes through rope.free, which is the disk's own: the wrapper takes its place to keep the
// list.
static void file_free(struct rope_file *r)
{
    struct vfs_file *f = (struct vfs_file *)r;
    struct world_host *h = host_of(f->fs);
    forget_open(h, f);
    inner(f->fs)->ops->close(f);
}

// ---- calls that change something --------------------------------------------------------------------------
// Where a crash may fall, what a stuck disk holds up, and what goes into the trace. The test's own calls do
// not count.
enum fate { GO_ON, DIE_TORN, DIE_AFTER };

static enum fate begin(struct world_host *h, const char *what, const char *path, uint64_t a, uint64_t b)
{
    struct world *w = h->w;
    vfs_faulty_set_time(h->disk, world_host_wall(h));
    if (!h->node || w->current != h->node)
        return GO_ON;
    h->disk_calls++;
    world_mark(w, h, what, path, a, b);
    if (h->crash_in == 0 || --h->crash_in > 0)
        return GO_ON;
    uint64_t when = world_between(w, 0, 2);
    if (when == 0)
        world_die(h, WORLD_CRASHED_AT_CALL);
    return when == 1 ? DIE_TORN : DIE_AFTER;
}

static int end(struct world_host *h, enum fate fate, int rc)
{
    if (fate != GO_ON)
        world_die(h, WORLD_CRASHED_AT_CALL);
    return rc;
}

// The same for a sync.
static int end_waiting(struct world_host *h, const char *path, enum fate fate, int rc)
{
    (void)end(h, fate, rc);
    world_disk_wait(h, WORLD_SYNC, path, 0);
    return rc;
}

void world_set_discard(struct world *w,
                       void (*fn)(void *data, struct world_host *h, const char *path, uint64_t from),
                       void *data)
{
    w->discard = fn;
    w->discard_data = data;
}

static void discards(struct world_host *h, const char *path, uint64_t from)
{
    size_t len = strlen(path);
    if (!h->w->discard || !h->node || h->w->current != h->node || len < 4 ||
        strcmp(path + len - 4, ".log") != 0)
        return;
    struct node *was = world_enter_none(h->w);
    h->w->discard(h->w->discard_data, h, path, from);
    world_leave(h->w, was);
}

static int opened(struct world_host *h, int rc, struct vfs_file **out)
{
    if (rc == 0) {
        note_open(h, *out);
        (*out)->rope.free = file_free;
    }
    return rc;
}

static int d_open(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg)
{
    struct world_host *h = host_of(fs);
    bool changes = (flags & VFS_TRUNCATE) || ((flags & VFS_CREATE) && !vfs_faulty_exists(h->disk, path));
    enum fate fate = changes ? begin(h, "open", path, (uint64_t)flags, 0) : GO_ON;
    if ((flags & VFS_DIRECT) && !(flags & VFS_WRITE))
        world_disk_wait(h, WORLD_DIRECT_READ, path, 0);
    int rc = opened(h, OUTSIDE(h, inner(fs)->ops->open(inner(fs), path, flags, out, msg)), out);
    return end(h, fate, rc);
}
static int d_lock(struct vfs *fs, const char *path, struct vfs_file **out)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "lock", path, 0, 0);
    return end(h, fate, opened(h, OUTSIDE(h, inner(fs)->ops->lock(inner(fs), path, out)), out));
}
static void d_close(struct vfs_file *f)
{
    inner(f->fs)->ops->close(f);
}
static int d_pread(struct vfs_file *f, void *buf, size_t len, uint64_t pos, size_t *got)
{
    return OUTSIDE(host_of(f->fs), inner(f->fs)->ops->pread(f, buf, len, pos, got));
}

static size_t bytes_of(const struct iovec *iov, int count)
{
    size_t len = 0;
    for (int i = 0; i < count; i++)
        len += iov[i].iov_len;
    return len;
}

// Writes the first part of what was asked for.
static void write_torn(struct world_host *h, struct vfs_file *f, const struct iovec *iov, int count,
                       uint64_t pos)
{
    size_t len = bytes_of(iov, count), part = len ? (size_t)world_between(h->w, 0, len - 1) : 0;
    for (int i = 0; i < count && part > 0; i++) {
        struct iovec piece = iov[i];
        if (piece.iov_len > part)
            piece.iov_len = part;
        (void)OUTSIDE(h, inner(f->fs)->ops->pwritev(f, &piece, 1, pos));
        pos += piece.iov_len;
        part -= piece.iov_len;
    }
}

static int d_pwritev(struct vfs_file *f, const struct iovec *iov, int count, uint64_t pos)
{
    struct world_host *h = host_of(f->fs);
    uint64_t content = 0;
    for (int i = 0; i < count; i++)
        content = hash_bytes_seeded(iov[i].iov_base, iov[i].iov_len, content);
    enum fate fate = begin(h, "write", vfs_faulty_path(f), pos, content);
    if (fate == DIE_TORN) {
        write_torn(h, f, iov, count, pos);
        return end(h, fate, 0);
    }
    world_disk_wait(h, WORLD_APPEND, vfs_faulty_path(f), bytes_of(iov, count));
    return end(h, fate, OUTSIDE(h, inner(f->fs)->ops->pwritev(f, iov, count, pos)));
}
static int d_size(struct vfs_file *f, uint64_t *out)
{
    return OUTSIDE(host_of(f->fs), inner(f->fs)->ops->size(f, out));
}
static int d_truncate(struct vfs_file *f, uint64_t size)
{
    struct world_host *h = host_of(f->fs);
    enum fate fate = begin(h, "truncate", vfs_faulty_path(f), size, 0);
    discards(h, vfs_faulty_path(f), size);
    return end(h, fate, OUTSIDE(h, inner(f->fs)->ops->truncate(f, size)));
}
static int d_allocate(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    struct world_host *h = host_of(f->fs);
    enum fate fate = begin(h, "allocate", vfs_faulty_path(f), pos, len);
    return end(h, fate, OUTSIDE(h, inner(f->fs)->ops->allocate(f, pos, len)));
}
static int d_sync(struct vfs_file *f)
{
    struct world_host *h = host_of(f->fs);
    enum fate fate = begin(h, "sync", vfs_faulty_path(f), 0, 0);
    return end_waiting(h, vfs_faulty_path(f), fate, OUTSIDE(h, inner(f->fs)->ops->sync(f)));
}
static int d_write_back(struct vfs_file *f, uint64_t pos, uint64_t len, enum vfs_write_back mode)
{
    struct world_host *h = host_of(f->fs);
    enum fate fate = begin(h, "write back", vfs_faulty_path(f), pos, len);
    return end_waiting(h, vfs_faulty_path(f), fate,
                       OUTSIDE(h, inner(f->fs)->ops->write_back(f, pos, len, mode)));
}
static int d_cached(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    return OUTSIDE(host_of(f->fs), inner(f->fs)->ops->cached(f, pos, len));
}
static int d_readahead(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    return OUTSIDE(host_of(f->fs), inner(f->fs)->ops->readahead(f, pos, len));
}
static int d_sync_dir(struct vfs *fs, const char *path)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "sync dir", path, 0, 0);
    return end_waiting(h, path, fate, OUTSIDE(h, inner(fs)->ops->sync_dir(inner(fs), path)));
}
static int d_sync_fs(struct vfs *fs, const char *path)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "sync fs", path, 0, 0);
    return end_waiting(h, path, fate, OUTSIDE(h, inner(fs)->ops->sync_fs(inner(fs), path)));
}
static int d_mkdir(struct vfs *fs, const char *path)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "mkdir", path, 0, 0);
    return end(h, fate, OUTSIDE(h, inner(fs)->ops->mkdir(inner(fs), path)));
}
static int d_rename(struct vfs *fs, const char *from, const char *to)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "rename", from, hash_bytes(to, strlen(to)), 0);
    if (strstr(to, ".deleted"))
        discards(h, from, 0);
    return end(h, fate, OUTSIDE(h, inner(fs)->ops->rename(inner(fs), from, to)));
}

static int d_link(struct vfs *fs, const char *from, const char *to)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "link", from, hash_bytes(to, strlen(to)), 0);
    return end(h, fate, OUTSIDE(h, inner(fs)->ops->link(inner(fs), from, to)));
}
static int d_unlink(struct vfs *fs, const char *path)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "unlink", path, 0, 0);
    discards(h, path, 0);
    return end(h, fate, OUTSIDE(h, inner(fs)->ops->unlink(inner(fs), path)));
}
static int d_rmdir(struct vfs *fs, const char *path)
{
    struct world_host *h = host_of(fs);
    enum fate fate = begin(h, "rmdir", path, 0, 0);
    return end(h, fate, OUTSIDE(h, inner(fs)->ops->rmdir(inner(fs), path)));
}
static int d_stat(struct vfs *fs, const char *path, struct vfs_stat *out)
{
    struct world_host *h = host_of(fs);
    return OUTSIDE(h, inner(fs)->ops->stat(inner(fs), path, out));
}
// The names are gathered first, in the walker's memory: its callback may make calls of its own, and die in
// one.
struct listed {
    struct listed *next; // in order
    bool is_dir;
    char name[];
};
struct listing {
    struct world *w;            // for the context
    struct node *node;          // who walks
    struct listed *first, **at; // what was found
};
static int list_each(void *data, const char *name, bool is_dir)
{
    struct listing *l = data;
    size_t len = strlen(name) + 1;
    world_leave(l->w, l->node);
    struct listed *e = mem_alloc(sizeof *e + len);
    (void)world_enter_none(l->w);
    e->next = NULL;
    e->is_dir = is_dir;
    memcpy(e->name, name, len);
    *l->at = e;
    l->at = &e->next;
    return 0;
}
static int d_list(struct vfs *fs, const char *path, int (*each)(void *data, const char *name, bool is_dir),
                  void *data)
{
    struct world *w = host_of(fs)->w;
    struct listing l = {w, world_enter_none(w), NULL, NULL};
    l.at = &l.first;
    int rc = inner(fs)->ops->list(inner(fs), path, list_each, &l);
    world_leave(w, l.node);
    while (l.first) {
        struct listed *e = l.first;
        l.first = e->next;
        if (rc == 0)
            rc = each(data, e->name, e->is_dir);
        mem_free(e);
    }
    return rc;
}
static int d_space(struct vfs *fs, const char *path, uint64_t *free_bytes, uint64_t *total_bytes)
{
    return OUTSIDE(host_of(fs), inner(fs)->ops->space(inner(fs), path, free_bytes, total_bytes));
}

// ---- memory that outlives a process
// -------------------------------------------------------------------------
#define MEMORY_BYTES (64U << 10)

struct world_memory {
    struct vfs_memory memory;
    struct world_memory *next;
    uint64_t name;
    uint64_t words[MEMORY_BYTES / sizeof(uint64_t)];
};

static bool memory_grow(struct vfs_memory *m, size_t bytes)
{
    return bytes <= m->size;
}

static void memory_remove(struct vfs_memory *m)
{
    memset(m->base, 0, m->size);
}

static struct vfs_memory *d_open_memory(struct vfs *fs, const char *name, size_t bytes_max)
{
    struct world_host *h = host_of(fs);
    uint64_t key = hash_bytes(name, strlen(name));
    struct world_memory *m = h->memories;
    while (m && m->name != key)
        m = m->next;
    if (!m) {
        m = calloc(1, sizeof *m);
        MUST(m != NULL);
        m->memory = (struct vfs_memory){m->words, MEMORY_BYTES, memory_grow, memory_remove};
        m->name = key;
        m->next = h->memories;
        h->memories = m;
    }
    return &m->memory;
}

void world_disk_forget_memories(struct world_host *h)
{
    for (struct world_memory *m; (m = h->memories) != NULL; free(m))
        h->memories = m->next;
}

static const struct vfs_ops disk_ops = {
    .name = "world",
    .open = d_open,
    .close = d_close,
    .pread = d_pread,
    .pwritev = d_pwritev,
    .size = d_size,
    .truncate = d_truncate,
    .allocate = d_allocate,
    .sync = d_sync,
    .write_back = d_write_back,
    .cached = d_cached,
    .readahead = d_readahead,
    .sync_dir = d_sync_dir,
    .sync_fs = d_sync_fs,
    .mkdir = d_mkdir,
    .rename = d_rename,
    .link = d_link,
    .unlink = d_unlink,
    .rmdir = d_rmdir,
    .stat = d_stat,
    .list = d_list,
    .lock = d_lock,
    .space = d_space,
    .open_memory = d_open_memory,
};

void world_disk_init(struct world_host *h)
{
    h->fs.fs.ops = &disk_ops;
    h->fs.host = h;
}

void world_disk_drop(struct world_host *h)
{
    while (h->open_count) {
        struct vfs_file *f = h->open[0];
        atomic_store(&f->rope.refs, 1);
        vfs_file_unref(f); // takes it off the list
    }
}

// ---- faults and values ------------------------------------------------------------------------------------
mono_us world_disk_us(struct world_host *h, mono_us at)
{
    struct world *w = h->w;
    return h->disk_us_max && at < h->disk_heals_at
               ? world_between(w, h->disk_us_min, h->disk_us_max)
               : world_between(w, w->times.disk_us_min, w->times.disk_us_max);
}

mono_us world_job_us(struct world_host *h, mono_us at)
{
    return h->job_us_max ? world_between(h->w, h->job_us_min, h->job_us_max) : world_disk_us(h, at);
}

void world_host_set_job_us(struct world_host *h, uint32_t min, uint32_t max)
{
    h->job_us_min = min;
    h->job_us_max = max;
}

void world_host_set_disk_us(struct world_host *h, uint32_t min, uint32_t max)
{
    h->disk_us_min = min;
    h->disk_us_max = max;
    h->disk_heals_at = WORLD_NEVER;
}

void world_host_disk_heals_at(struct world_host *h, mono_us at)
{
    h->disk_heals_at = at;
}

void world_disk_stick(struct world_host *h, bool stuck)
{
    if (h->stuck == stuck)
        return;
    world_mark(h->w, h, stuck ? "disk sticks" : "disk goes on", "", 0, 0);
    h->stuck = stuck;
    h->stuck_dir = stuck ? h->stuck_dir : NULL;
    if (stuck || !h->node)
        return;
    for (struct node_loop *l = h->node->loops; l; l = l->next) {
        if (l->busy_until == WORLD_NEVER)
            l->busy_until = h->w->now;
    }
    for (unsigned i = 0; i < WORLD_LONG_CALLS; i++)
        if (h->node->long_calls[i].until == WORLD_NEVER)
            h->node->long_calls[i].until = 0;
    world_release_outbox(h->node);
    world_release_held(h->node);
}

uint64_t world_disk_calls(const struct world_host *h)
{
    return h->disk_calls;
}

struct world_disk *world_disk_save(struct world_host *h)
{
    return (struct world_disk *)vfs_faulty_save(h->disk);
}

void world_disk_free(struct world *w, struct world_disk *d)
{
    (void)w;
    vfs_image_free((struct vfs_image *)d);
}

void world_disk_restore(struct world_host *h, const struct world_disk *d)
{
    MUST(h->node == NULL);
    world_mark(h->w, h, d ? "disk restored" : "disk wiped", "", 0, 0);
    vfs_faulty_restore(h->disk, (const struct vfs_image *)d);
}

void world_disk_copy(struct world_host *from, struct world_host *to)
{
    struct world_disk *d = world_disk_save(from);
    world_disk_restore(to, d);
    world_disk_free(from->w, d);
}

void world_disk_wipe(struct world_host *h)
{
    world_disk_restore(h, NULL);
}
