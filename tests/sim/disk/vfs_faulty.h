// SPDX-License-Identifier: Apache-2.0
// A disk in memory that fails, tears, forgets and fills up, as told; everything it does follows from its
// seed.
//
// What is durable. Bytes of a file are durable after `sync` of that file (or sync_fs); a name is durable
// after `sync_dir` of its directory (or sync_fs). vfs_faulty_crash keeps what is durable and, of everything
// else, a seeded subset. Of a file: nothing, all, its changes in order up to one that is torn at a sector, or
// each page of 4096 bytes as it was at a moment of its own, and the size as it was at another one, so that
// there may be zeros where a page was lost but the size stayed. Of name changes: those of one directory in
// order up to one, of each directory by itself. A sync that fails (for another reason than a full disk)
// loses: what it should have written is clean afterwards, and a second sync does not bring it back, as on
// Linux. What nobody syncs is written in the end (after 4 MiB or 4096 changes of a file). Time stands still
// unless vfs_faulty_set_time moves it (mtimes). Thread-safe (one lock); deterministic if the calls come in
// the same order.
#ifndef KRAFT_SIM_VFS_FAULTY_H
#define KRAFT_SIM_VFS_FAULTY_H

#include "storage/vfs.h"

enum vfs_call {
    VFS_CALL_OPEN,
    VFS_CALL_CREATE, // open that makes a new file
    VFS_CALL_READ,
    VFS_CALL_WRITE,
    VFS_CALL_TRUNCATE,
    VFS_CALL_ALLOCATE,
    VFS_CALL_SYNC,
    VFS_CALL_SYNC_DIR,
    VFS_CALL_SYNC_FS,
    VFS_CALL_MKDIR,
    VFS_CALL_RENAME,
    VFS_CALL_UNLINK,
    VFS_CALL_RMDIR,
    VFS_CALL_STAT,
    VFS_CALL_LIST,
    VFS_CALL_LOCK,
    VFS_CALL_WRITE_BACK,      // makes nothing durable, and fails like a sync
    VFS_CALLS,                // how many kinds
    VFS_CALL_ANY = VFS_CALLS, // for vfs_faulty_fail: counts calls of all kinds that change something
};

struct vfs_faulty;
struct vfs_faulty *vfs_faulty_new(uint64_t seed);
void vfs_faulty_free(struct vfs_faulty *v); // all files must be given back
struct vfs *vfs_faulty_fs(struct vfs_faulty *v);

// ---- faults -----------------------------------------------------------------------------------------------
// The n-th
// call of this kind from now on (1 = the next) answers `err`; with `sticky` all later ones too. A failing
// write may have written a seeded part of its bytes first when `partial`. One rule per kind; n 0 takes it
// back.
void vfs_faulty_fail(struct vfs_faulty *v, enum vfs_call kind, uint64_t n, int err, bool sticky,
                     bool partial);
void vfs_faulty_fail_path(struct vfs_faulty *v,
                          const char *part); // rules count only calls whose path contains this; NULL: all
void vfs_faulty_heal(struct vfs_faulty *v);  // takes back every rule, chance and wrong read
// Each call of this kind fails with this probability, besides the rule. 0 takes it back. `partial` as above.
void vfs_faulty_set_chance(struct vfs_faulty *v, enum vfs_call kind, uint32_t per_million, int err,
                           bool partial);
// Reads answer wrong bytes.
enum vfs_rot {
    VFS_ROT_NONE,
    VFS_ROT_FLIP,  // one bit of the range that is read
    VFS_ROT_STALE, // one sector as it was durable last, or where it is unchanged another one of the file
};
struct vfs_rot_opts {
    enum vfs_rot kind;
    uint32_t per_million;                      // of reads
    bool lasting;                              // on the disk; else this read alone
    uint32_t count;                            // that many and no more; 0: no limit
    const char *path;                          // only reads whose path contains this; NULL: all; copied
    void (*hit)(void *data, const char *path); // after each wrong read; may be NULL
    void *data;                                // of it
};
void vfs_faulty_set_rot(struct vfs_faulty *v, const struct vfs_rot_opts *o); // NULL: none
uint64_t vfs_faulty_rotten(const struct vfs_faulty *v); // reads that answered wrong bytes
uint64_t vfs_faulty_lost(const struct vfs_faulty *v);   // files that a failed sync has taken something from
void vfs_faulty_set_open_max(struct vfs_faulty *v,
                             unsigned max); // open and lock answer ERR_BUSY (EMFILE) past it; 0: no limit
uint64_t vfs_faulty_calls(const struct vfs_faulty *v,
                          enum vfs_call kind);          // calls so far (VFS_CALL_ANY: that change something)
uint64_t vfs_faulty_failed(const struct vfs_faulty *v); // calls that a rule has failed
void vfs_faulty_set_capacity(struct vfs_faulty *v,
                             uint64_t bytes); // most bytes of all files, 0 = no limit: ERR_NOSPACE past it
bool vfs_faulty_is_limited(const struct vfs_faulty *v); // by a capacity
// What `space` reports while there is no capacity: the size, and how much of it other programs use.
void vfs_faulty_set_size(struct vfs_faulty *v, uint64_t bytes, uint64_t foreign);
uint64_t vfs_faulty_free_percent(const struct vfs_faulty *v); // of that size, rounded down
void vfs_faulty_set_time(struct vfs_faulty *v, time_ms now);
void vfs_faulty_set_cached(struct vfs_faulty *v,
                           bool cached); // what `cached` answers (readahead makes a range cached again)

// ---- crashes ----------------------------------------------------------------------------------------------
// The
// machine stops: keeps what is durable and a subset of the rest drawn from `seed`; what is left is durable.
// Open files are dead (every call on them answers ERR_IO) and locks are gone.
void vfs_faulty_crash(struct vfs_faulty *v, uint64_t seed);
// The same, but nothing that was not durable is kept.
void vfs_faulty_crash_hard(struct vfs_faulty *v);
// Only the process stops: nothing is lost; open files are dead and locks are gone.
void vfs_faulty_kill(struct vfs_faulty *v);

// ---- disks as values --------------------------------------------------------------------------------------
// What a hard crash would leave now. Freed by the caller.
struct vfs_image;
struct vfs_image *vfs_faulty_save(const struct vfs_faulty *v);
void vfs_image_free(struct vfs_image *image);
// Everything is as in the image, and durable. No file may be open. NULL: an empty disk.
void vfs_faulty_restore(struct vfs_faulty *v, const struct vfs_image *image);

// ---- the disk itself, for tests ---------------------------------------------------------------------------
// Flips bits of one byte,
// durably. ERR_NOTFOUND, ERR_RANGE.
int vfs_faulty_corrupt(struct vfs_faulty *v, const char *path, uint64_t pos, uint8_t xor_mask);
// Overwrites bytes inside a file likewise, as a lost or misdirected write would.
int vfs_faulty_overwrite(struct vfs_faulty *v, const char *path, uint64_t pos, struct slice bytes);
// The same for bytes that may look valid. Checkers recognize them until they are written over or cut off.
int vfs_faulty_misdirect(struct vfs_faulty *v, const char *path, uint64_t pos, struct slice bytes);
bool vfs_faulty_is_misdirected(const struct vfs_faulty *v, const char *path, uint64_t pos);
// Zeroes the file's block of 4096 bytes that holds `pos`. A read of it then fails with ERR_IO, and so does a
// write of only a part of it, until it is written whole or cut off.
int vfs_faulty_lose_block(struct vfs_faulty *v, const char *path, uint64_t pos);
// The block that holds `pos` has left the page cache, until it is read without VFS_DIRECT.
void vfs_faulty_evict_block(struct vfs_faulty *v, const char *path, uint64_t pos);
// Gives an existing file other contents, which may be a part of its own, or removes it (SLICE_NULL). Writes
// everything back.
void vfs_faulty_replace(struct vfs_faulty *v, const char *path, struct slice bytes);
// Makes a new file, and its directory if need be. Writes everything back.
void vfs_faulty_add(struct vfs_faulty *v, const char *dir, const char *name, struct slice bytes);
void vfs_faulty_write_back(struct vfs_faulty *v); // as the kernel does by itself; no call is counted
bool vfs_faulty_exists(const struct vfs_faulty *v, const char *path);
// Whether bytes of this file have changed on the disk that nobody wrote.
bool vfs_faulty_is_rotten(const struct vfs_faulty *v, const char *path);
uint64_t vfs_faulty_used(const struct vfs_faulty *v); // bytes of all files, reserved ones included
// What lies on the disk, seen from outside: no call is counted, no rule asked. `durable`: what a hard crash
// would leave. Borrowed until the disk changes; SLICE_NULL: no such file.
struct slice vfs_faulty_peek(const struct vfs_faulty *v, const char *path, bool durable);
// Names in a directory, in order of creation; none where there is no such directory.
void vfs_faulty_peek_names(const struct vfs_faulty *v, const char *dir, bool durable,
                           void (*each)(void *data, const char *name), void *data);
const char *vfs_faulty_path(const struct vfs_file *f);      // of a file of this disk, as it was opened
unsigned vfs_faulty_open_files(const struct vfs_faulty *v); // handles not yet given back

#endif
