// SPDX-License-Identifier: Apache-2.0
// Memory that outlives the process but not the machine, as `open_memory` of vfs.h hands it out.
#ifndef KRAFT_STORAGE_VFS_MEMORY_H
#define KRAFT_STORAGE_VFS_MEMORY_H

#include <stdbool.h>
#include <stddef.h>

struct vfs;

// One thread at a time may call its functions.
struct vfs_memory {
    void *base;  // never moves
    size_t size; // bytes that may be used; those that no process has written are zero
    bool (*grow)(struct vfs_memory *m, size_t bytes); // to at least this size; false: there is no room
    void (*remove)(struct vfs_memory *m);             // for later processes too; frees `m`
};

struct vfs_memory *vfs_posix_open_memory(struct vfs *fs, const char *name, size_t bytes_max);

#endif
