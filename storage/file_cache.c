// SPDX-License-Identifier: Apache-2.0
// The LRU of open files.
#include "core/base/lock_rank.h"
#include "storage/file_cache.h"
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/small_file.h"

#define BORROW_STEP 64    // descriptors
#define EVICT_TRIES 16    // files in use that an eviction passes before it gives up
#define IDLE_STEP 64      // files that file_cache_close_idle looks at under one hold of the lock
#define STARVED_REVIEWS 2 // one may have seen only a burst

struct file_cache {
    struct mutex lock;      // around everything below
    struct file_slot *head; // newest
    struct file_slot *tail; // next to be considered for closing
    unsigned open;          // slots in the list
    unsigned files_max;     // most of them, with `borrowed`
    unsigned borrowed;      // from the lender
    unsigned reopened;      // displaced slots since the last review
    bool refused;           // since then, an open has found no descriptor and no file to close
    unsigned starved;       // reviews in a row that found `refused`
    struct file_lender lender;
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

void file_cache_borrow_from(struct file_cache *c, struct file_lender lender)
{
    c->lender = lender;
}

// Asks for what is open and a few more.
static void renew_loan(struct file_cache *c)
{
    unsigned wanted = c->open >= c->files_max ? c->open - c->files_max + BORROW_STEP : 0;
    c->borrowed = c->lender.lend ? c->lender.lend(c->lender.data, wanted) : 0;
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
    s->touched = true;
    mutex_unlock(&s->lock);
    return old;
}

// Takes a slot out; gives its file, to be unreferenced without the lock (that may close it).
static struct vfs_file *evict(struct file_cache *c, struct file_slot *s)
{
    unlink_slot(c, s);
    return swap_file(s, NULL);
}

static bool take_flag(struct file_slot *s, bool *flag)
{
    mutex_lock(&s->lock);
    bool was_set = *flag;
    *flag = false;
    mutex_unlock(&s->lock);
    return was_set;
}

static bool is_handed_out(const struct file_slot *s)
{
    return atomic_load_explicit(&s->file->rope.refs, memory_order_relaxed) > 1;
}

static void move_to_front(struct file_cache *c, struct file_slot *s)
{
    unlink_slot(c, s);
    link_first(c, s);
}

// Evicts the oldest slot that was not used since its last turn. NULL if it finds none that is not handed out.
static struct vfs_file *evict_oldest(struct file_cache *c)
{
    unsigned chances = c->open;
    for (unsigned tries = 0; c->tail && tries < EVICT_TRIES; move_to_front(c, c->tail)) {
        struct file_slot *s = c->tail;
        if (chances > 0 && take_flag(s, &s->used)) {
            chances--;
        } else if (is_handed_out(s)) {
            tries++;
        } else {
            s->displaced = true;
            return evict(c, s);
        }
    }
    return NULL;
}

// Closes one file if more are open than allowed.
static bool trim(struct file_cache *c)
{
    mutex_lock(&c->lock);
    struct vfs_file *oldest = c->open > c->files_max + c->borrowed ? evict_oldest(c) : NULL;
    mutex_unlock(&c->lock);
    if (oldest)
        vfs_file_unref(oldest);
    return oldest != NULL;
}

unsigned file_cache_review(struct file_cache *c)
{
    mutex_lock(&c->lock);
    unsigned reopened = c->reopened;
    c->reopened = 0;
    c->starved = c->refused ? c->starved + 1 : 0;
    c->refused = false;
    renew_loan(c);
    mutex_unlock(&c->lock);
    while (trim(c))
        continue;
    return reopened;
}

bool file_cache_is_starved(struct file_cache *c)
{
    mutex_lock(&c->lock);
    bool is_starved = c->starved >= STARVED_REVIEWS;
    mutex_unlock(&c->lock);
    return is_starved;
}

// Turns the list once, which keeps its order.
void file_cache_close_idle(struct file_cache *c)
{
    for (unsigned left = file_cache_open(c); left > 0;) {
        struct vfs_file *idle[IDLE_STEP];
        unsigned count = 0;
        mutex_lock(&c->lock);
        for (unsigned i = 0; i < IDLE_STEP && left > 0; i++, left--) {
            struct file_slot *s = c->tail;
            if (s && (take_flag(s, &s->touched) || is_handed_out(s)))
                move_to_front(c, s);
            else if (s)
                idle[count++] = evict(c, s);
        }
        mutex_unlock(&c->lock);
        while (count > 0)
            vfs_file_unref(idle[--count]);
    }
}

bool file_slot_is_open(struct file_slot *s)
{
    mutex_lock(&s->lock);
    bool is_open = s->used = s->touched = s->file != NULL;
    mutex_unlock(&s->lock);
    return is_open;
}

struct vfs_file *file_cache_peek(struct file_cache *c, struct file_slot *s)
{
    mutex_lock(&s->lock);
    struct vfs_file *f = s->file;
    if (f) {
        s->used = s->touched = true;
        vfs_file_ref(f);
    }
    mutex_unlock(&s->lock);
    return f;
}

void file_cache_put(struct file_cache *c, struct file_slot *s, struct vfs_file *f)
{
    vfs_file_ref(f);
    mutex_lock(&c->lock);
    struct vfs_file *old = s->file ? evict(c, s) : NULL;
    if (c->open >= c->files_max + c->borrowed)
        renew_loan(c);
    c->reopened += s->displaced;
    s->displaced = false;
    (void)swap_file(s, f);
    link_first(c, s);
    mutex_unlock(&c->lock);
    if (old)
        vfs_file_unref(old);
    if (trim(c)) // a second one makes up for the times when all were handed out
        (void)trim(c);
}

// Frees a descriptor by forgetting the least recently used file. False if there is none.
static bool shed(struct file_cache *c)
{
    if (c == NULL)
        return false;
    mutex_lock(&c->lock);
    struct vfs_file *oldest = evict_oldest(c);
    c->refused |= oldest == NULL;
    mutex_unlock(&c->lock);
    if (oldest)
        vfs_file_unref(oldest);
    return oldest != NULL;
}

int file_cache_sync_dir(struct file_cache *c, struct vfs *fs, const char *path)
{
    int rc;
    do
        rc = fs->ops->sync_dir(fs, path);
    while (rc == ERR_BUSY && shed(c));
    return rc;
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

unsigned file_cache_share(const struct file_cache *c)
{
    return c->files_max;
}

unsigned file_cache_open(struct file_cache *c)
{
    mutex_lock(&c->lock);
    unsigned n = c->open;
    mutex_unlock(&c->lock);
    return n;
}
