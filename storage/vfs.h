// SPDX-License-Identifier: Apache-2.0
// The file operations that storage needs, as a plug point: the real disk, or one that fails, tears and
// forgets.
//
// Paths are absolute or relative to the process. All calls may block and are made from pool threads or, for
// appends, hot reads and quorum-state, from a loop. Any thread; one file may be used by several threads at
// once as with pread/pwrite. Errors are ERR_ codes (ERR_NOTFOUND, ERR_EXISTS, ERR_NOSPACE, ERR_IO,
// ERR_LOCKED); `msg` may be NULL and gets the path and the reason.
#ifndef KRAFT_STORAGE_VFS_H
#define KRAFT_STORAGE_VFS_H

#include <sys/uio.h>
#include "core/base/err.h"
#include "core/base/rope.h"
#include "core/base/types.h"
#include "storage/file_trust.h"

enum vfs_open_flags {
    VFS_READ = 1,        // open for reading
    VFS_WRITE = 2,       // open for reading and writing
    VFS_CREATE = 4,      // create if missing
    VFS_EXCL = 8,        // with VFS_CREATE: ERR_EXISTS if it is there
    VFS_TRUNCATE = 16,   // cut to length 0
    VFS_DIRECT = 32,     // bypass the page cache where that can be done; writes must be whole, aligned pages
    VFS_BACKGROUND = 64, // pread gives way to other threads as it goes; never read such a file under a lock
};

enum vfs_write_back {
    VFS_WRITE_BACK_START, // returns once the writes are queued
    VFS_WRITE_BACK_WAIT,  // returns once the disk has taken them
};

struct vfs_stat {
    uint64_t size;  // bytes
    time_ms mtime;  // last modification
    uint64_t inode; // differs from that of every other file of the file system
    uint64_t fs;    // of the file system that it is on; equal for files that are on the same one
    bool is_shared; // a file that is known to have another name
    bool is_dir;
};

struct vfs;
struct vfs_memory;
struct vfs_file {
    struct rope_file rope;   // counted handle: refs, fd, read; first member, so that a file range can be sent
    struct vfs *fs;          // whose file this is
    struct file_trust trust; // zero at first
};

struct vfs_ops {
    const char *name; // "posix", "faulty"
    int (*open)(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg);
    void (*close)(struct vfs_file *f); // last reference
    int (*pread)(struct vfs_file *f, void *buf, size_t len, uint64_t pos,
                 size_t *got); // short only at the end of file
    int (*pwritev)(struct vfs_file *f, const struct iovec *iov, int count,
                   uint64_t pos); // all or an error (part may be written)
    int (*size)(struct vfs_file *f, uint64_t *out);
    int (*truncate)(struct vfs_file *f, uint64_t size);
    int (*allocate)(struct vfs_file *f, uint64_t pos,
                    uint64_t len); // reserve space, size unchanged; ERR_UNSUPPORTED where it cannot
    int (*set_mtime)(struct vfs_file *f, time_ms time); // until the next write. May be NULL
    int (*sync)(struct vfs_file *f);                    // fdatasync
    // Writes the dirty pages of a range of len > 0 bytes (sync_file_range), where the system can. Promises no
    // durability. An error is a failed sync, and a later `sync` need not report it again.
    int (*write_back)(struct vfs_file *f, uint64_t pos, uint64_t len, enum vfs_write_back mode);
    // Are these bytes in the page cache? 1 yes, 0 no (or not known). Never blocks.
    int (*cached)(struct vfs_file *f, uint64_t pos, uint64_t len);
    int (*readahead)(struct vfs_file *f, uint64_t pos, uint64_t len); // brings them in; may block
    int (*sync_dir)(struct vfs *fs, const char *path); // makes creates, renames and unlinks in it durable
    int (*sync_fs)(struct vfs *fs, const char *path);  // everything dirty on that file system (syncfs)
    // The same through a file that was opened before the writes: only then does the kernel report every
    // failed
    // writeback. ERR_UNSUPPORTED where it would not; sync each file instead. NULL if sync_fs is that
    // reliable.
    int (*sync_fs_since)(struct vfs_file *held);
    // Stands for this run of the machine, within which `vfs_stat.fs` is unique. NULL or an error: not known.
    int (*boot_id)(struct vfs *fs, uint64_t *out);
    int (*mkdir)(struct vfs *fs, const char *path); // ERR_EXISTS is an error
    // Takes all access to a directory from users outside its group. NULL where there are no permissions.
    int (*make_private)(struct vfs *fs, const char *path);
    int (*rename)(struct vfs *fs, const char *from, const char *to); // replaces `to`; also directories
    int (*link)(struct vfs *fs, const char *from, const char *to);   // a second name; may be unsupported
    int (*unlink)(struct vfs *fs, const char *path);
    int (*rmdir)(struct vfs *fs, const char *path);
    int (*stat)(struct vfs *fs, const char *path, struct vfs_stat *out);
    // Calls `each` for every entry but "." and ".."; a non-zero answer ends the walk and is returned.
    int (*list)(struct vfs *fs, const char *path, int (*each)(void *data, const char *name, bool is_dir),
                void *data);
    int (*lock)(struct vfs *fs, const char *path,
                struct vfs_file **out); // creates and flocks; ERR_LOCKED; unlocked by vfs_file_unref
    // What this process can still write, and that plus what is used. As in df's percentage, blocks that the
    // file system withholds count for neither. ERR_UNSUPPORTED if unknown.
    int (*space)(struct vfs *fs, const char *path, uint64_t *free_bytes, uint64_t *total_bytes);
    bool (*lacks_inodes)(struct vfs *fs,
                         const char *path); // so it is full whatever `space` says. May be NULL
    // The memory of this name (vfs_memory.h), as the last process left it. Returns NULL if another process
    // has it or the system offers none. May be NULL itself.
    struct vfs_memory *(*open_memory)(struct vfs *fs, const char *name, size_t bytes_max);
};

struct vfs {
    const struct vfs_ops *ops;
};

struct vfs *vfs_posix(void); // the real disk; constant, no state

// For a directory that holds secrets. Some file systems have no modes, so a failure is not an error.
static inline void vfs_make_private(struct vfs *fs, const char *path)
{
    if (fs->ops->make_private)
        (void)fs->ops->make_private(fs, path);
}

// For a copy that is as old as its original. A failure only makes it look younger.
static inline void vfs_set_mtime(struct vfs_file *f, time_ms time)
{
    if (f->fs->ops->set_mtime)
        (void)f->fs->ops->set_mtime(f, time);
}

// For a thread that writes a large file from front to back, after each write: waits for what precedes this
// range and starts writing it, so that the final sync finds little to do.
static inline int vfs_pace_writes(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    int rc = pos > 0 ? f->fs->ops->write_back(f, 0, pos, VFS_WRITE_BACK_WAIT) : 0;
    return rc == 0 && len > 0 ? f->fs->ops->write_back(f, pos, len, VFS_WRITE_BACK_START) : rc;
}

static inline void vfs_file_ref(struct vfs_file *f)
{
    rope_file_ref(&f->rope);
}
static inline void vfs_file_unref(struct vfs_file *f)
{
    rope_file_unref(&f->rope);
}

static inline uint64_t vfs_boot_id(struct vfs *fs) // 0: not known
{
    uint64_t id = 0;
    return fs->ops->boot_id && fs->ops->boot_id(fs, &id) == 0 ? id : 0;
}

#endif
