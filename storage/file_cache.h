// SPDX-License-Identifier: Apache-2.0
// The node's open files: an LRU of descriptors, so that 100,000 partitions need only as many as are in use.
//
// Any thread. Using an open file locks only its slot; opening and closing lock the cache first, never over
// I/O. Recency is approximate: a file that was used gets a second chance instead of moving in the list. A
// file that is handed out is counted, and stays in the cache meanwhile, since closing it would free nothing.
#ifndef KRAFT_STORAGE_FILE_CACHE_H
#define KRAFT_STORAGE_FILE_CACHE_H

#include "core/base/err.h"
#include "core/base/mutex.h"
#include "storage/vfs.h"

// Where a file that may be open is remembered; zero it before first use. Belongs to its owner, who closes it
// before freeing it. One slot is used under its owner's lock; the cache may close its file at any time.
struct file_slot {
    struct mutex lock;             // guards the next two flags, and with the cache's lock changes of `file`
    struct vfs_file *file;         // the cache's reference; NULL: not open
    bool used;                     // since it last came to the front of the list
    bool touched;                  // since the last file_cache_close_idle
    bool displaced;                // it was closed to make room; under the cache's lock
    struct file_slot *prev, *next; // newest first; owned by the cache
};

// The source of descriptors beyond the cache's own. `lend` returns how many of those the cache may have from
// now on, at most `wanted`; that can be fewer than before. It is called under the cache's lock and must not
// block.
struct file_lender {
    unsigned (*lend)(void *data, unsigned wanted);
    void *data;
};

struct file_cache;
struct file_cache *
file_cache_new(unsigned files_max);         // most descriptors kept open without being in use (>= 1)
void file_cache_free(struct file_cache *c); // every slot must be closed
void file_cache_borrow_from(struct file_cache *c, struct file_lender lender); // before its first use
// Gives back the borrowed descriptors that are unused or that the lender needs. Returns how many files were
// opened again since the last call, after they had been closed to make room. May block.
unsigned file_cache_review(struct file_cache *c);
// Whether opens have kept failing for want of descriptors, up to the last review.
bool file_cache_is_starved(struct file_cache *c);
// Closes the files that nobody has asked for since the last call. May block.
void file_cache_close_idle(struct file_cache *c);

// A counted file for the slot: the open one, or `path` opened with `flags` (vfs_open_flags). Give it back
// with vfs_file_unref.
int file_cache_get(struct file_cache *c, struct file_slot *s, struct vfs *fs, const char *path, int flags,
                   struct vfs_file **out, struct errmsg *msg);
// The open file of the slot, counted, or NULL: never opens.
struct vfs_file *file_cache_peek(struct file_cache *c, struct file_slot *s);
bool file_slot_is_open(struct file_slot *s); // counts as a use
void file_cache_put(struct file_cache *c, struct file_slot *s,
                    struct vfs_file *f); // remembers an open file (takes its own reference)
void file_cache_close(struct file_cache *c, struct file_slot *s); // forgets it; nothing if not open
unsigned file_cache_share(const struct file_cache *c);            // its `files_max`
unsigned file_cache_open(struct file_cache *c);                   // files open now

// vfs open and sync_dir, small_file_read and small_file_replace for files that are not cached. When the
// process has no descriptor left, cached files are closed to make room. `c` may be NULL.
int file_cache_sync_dir(struct file_cache *c, struct vfs *fs, const char *path);
int file_cache_open_other(struct file_cache *c, struct vfs *fs, const char *path, int flags,
                          struct vfs_file **out, struct errmsg *msg);
int file_cache_read_small(struct file_cache *c, struct vfs *fs, const char *path, char **out, size_t *len,
                          struct errmsg *msg);
int file_cache_replace_small(struct file_cache *c, struct vfs *fs, const char *path, struct slice bytes,
                             bool durable, struct errmsg *msg);

#endif
