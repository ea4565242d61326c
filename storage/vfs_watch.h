// SPDX-License-Identifier: Apache-2.0
// A file system in front of another that tells, for each directory, how long its oldest call has lasted.
//
// Ages count calls of vfs_watch_tick instead of time, so a process that was paused does not blame its disk.
#ifndef KRAFT_STORAGE_VFS_WATCH_H
#define KRAFT_STORAGE_VFS_WATCH_H

#include "storage/vfs.h"

enum vfs_watch_kind {
    VFS_WATCH_SMALL, // a read, a write or a lookup
    VFS_WATCH_BULK,  // a sync, a removal or the like, which a working disk may need minutes for
    VFS_WATCH_CHECK, // vfs_watch_check
    VFS_WATCH_KINDS
};

struct vfs_watch_ages {
    uint32_t ticks[VFS_WATCH_KINDS]; // whole ticks that the oldest call of each kind has lasted; 0 none
    uint32_t longest_ms;             // of the calls that have ended since the last tick
};

// Calls on paths in or below one of `dirs` count for it. The paths are copied; `inner` outlives every file.
struct vfs_watch *vfs_watch_create(struct vfs *inner, const char *const *dirs, unsigned count);
void vfs_watch_release(struct vfs_watch *w); // files that are still open stay usable
struct vfs *vfs_watch_fs(struct vfs_watch *w);
// Has the calls timed, by a clock of microseconds; with NULL, no longer. No call may be under way.
void vfs_watch_set_clock(struct vfs_watch *w, uint64_t (*now)(void *data), void *data);

// Fills one entry of `ages` for each directory. One thread only; never blocks.
void vfs_watch_tick(struct vfs_watch *w, struct vfs_watch_ages *ages);
// Reads the start of the file `name` in a directory, past the page cache if possible. A disk that is only
// busy answers this during a long sync, and a hung one does not. Blocks; errors are ignored.
void vfs_watch_check(struct vfs_watch *w, unsigned dir, const char *name);

#endif
