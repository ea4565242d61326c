// SPDX-License-Identifier: Apache-2.0
// The LRU of open files.
#include "core/base/lock_rank.h"
#include "storage/file_cache.h"
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/small_file.h"

struct file_cache {
    struct mutex lock;      // around everything below
    struct file_slot *head; // newest
    struct file_slot *tail; // next to be considered for closing
    unsigned open;          // slots in the list
    unsigned files_max;     // most of them
};

struct file_cache *file_cache_new(unsigned files_max)
{
    struct file_cache *c = mem_zalloc(sizeof(*c));
    mutex_init(&c->lock, LOCK_FILE_CACHE);
    c->files_max = files_max ? files_max : 1;
    return c;
}

void file_cache_free(struct file_cache *c)
{
    if (!c)
        return;
    MUST(c->open == 0);
    mutex_fini(&c->lock);
    mem_free(c);
}

static void unlink_slot(struct file_cache *c, struct file_slot *s)
{
    if (s->prev)
        s->prev->next = s->next;
    else
        c->head = s->next;
    if (s->next)
        s->next->prev = s->prev;
    else
        c->tail = s->prev;
    s->prev = s->next = NULL;
    c->open--;
}

static void link_first(struct file_cache *c, struct file_slot *s)
{
    s->prev = NULL;
    s->next = c->head;
    if (c->head)
        c->head->prev = s;
    else
        c->tail = s;
    c->head = s;
    c->open++;
}

static struct vfs_file *swap_file(struct file_slot *s, struct vfs_file *f)
{
    mutex_lock(&s->lock);
    struct vfs_file *old = s->file;
    s->file = f;
    s->used = false;
    mutex_unlock(&s->lock);
    return old;
}

// Takes a slot out; gives its file, to be unreferenced without the lock (that may close it).
static struct vfs_file *evict(struct file_cache *c, struct file_slot *s)
{
    unlink_slot(c, s);
    return swap_file(s, NULL);
}

static bool take_used(struct file_slot *s)
{
    mutex_lock(&s->lock);
    bool used = s->used;
    s->used = false;
    mutex_unlock(&s->lock);
    return used;
}

// Evicts the oldest slot that was not used since its last turn. NULL if no file is open.
static struct vfs_file *evict_oldest(struct file_cache *c)
{
    for (unsigned turns = c->open; turns > 0 && take_used(c->tail); turns--) {
        struct file_slot *s = c->tail;
        unlink_slot(c, s);
        link_first(c, s);
    }
    return c->tail ? evict(c, c->tail) : NULL;
}

struct vfs_file *file_cache_peek(struct file_cache *c, struct file_slot *s)
{
    mutex_lock(&s->lock);
    struct vfs_file *f = s->file;
    if (f) {
        s->used = true;
        vfs_file_ref(f);
    }
    mutex_unlock(&s->lock);
    return f;
}

void file_cache_put(struct file_cache *c, struct file_slot *s, struct vfs_file *f)
{
    struct vfs_file *old = NULL, *oldest = NULL;
    vfs_file_ref(f);
    mutex_lock(&c->lock);
    if (s->file)
        old = evict(c, s);
    if (c->open >= c->files_max)
        oldest = evict_oldest(c);
    (void)swap_file(s, f);
    link_first(c, s);
    mutex_unlock(&c->lock);
    if (old)
        vfs_file_unref(old);
    if (oldest)
        vfs_file_unref(oldest);
}

// Frees a descriptor by forgetting the least recently used file. False if there is none.
static bool shed(struct file_cache *c)
{
    mutex_lock(&c->lock);
    struct vfs_file *oldest = evict_oldest(c);
    mutex_unlock(&c->lock);
    if (oldest)
        vfs_file_unref(oldest);
    return oldest != NULL;
}

int file_cache_open_other(struct file_cache *c, struct vfs *fs, const char *path, int flags,
                          struct vfs_file **out, struct errmsg *msg)
{
    int rc;
    do
        rc = fs->ops->open(fs, path, flags, out, msg);
    while (rc == ERR_BUSY && shed(c));
    return rc;
}

int file_cache_read_small(struct file_cache *c, struct vfs *fs, const char *path, char **out, size_t *len,
                          struct errmsg *msg)
{
    int rc;
    do
        rc = small_file_read(fs, path, out, len, msg);
    while (rc == ERR_BUSY && shed(c));
    return rc;
}

int file_cache_replace_small(struct file_cache *c, struct vfs *fs, const char *path, struct slice bytes,
                             bool durable, struct errmsg *msg)
{
    int rc;
    do
        rc = small_file_replace(fs, path, bytes, durable, msg);
    while (rc == ERR_BUSY && shed(c));
    return rc;
}

int file_cache_get(struct file_cache *c, struct file_slot *s, struct vfs *fs, const char *path, int flags,
                   struct vfs_file **out, struct errmsg *msg)
{
    *out = file_cache_peek(c, s);
    if (*out)
        return 0;
    int rc = file_cache_open_other(c, fs, path, flags, out, msg);
    if (rc == 0)
        file_cache_put(c, s, *out);
    return rc;
}

void file_cache_close(struct file_cache *c, struct file_slot *s)
{
    mutex_lock(&c->lock);
    struct vfs_file *f = s->file ? evict(c, s) : NULL;
    mutex_unlock(&c->lock);
    if (f)
        vfs_file_unref(f);
}

unsigned file_cache_open(struct file_cache *c)
{
    mutex_lock(&c->lock);
    unsigned n = c->open;
    mutex_unlock(&c->lock);
    return n;
}
