// SPDX-License-Identifier: Apache-2.0
// Memory that outlives the process: a locked and mapped file in /dev/shm.
#include "storage/vfs_memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include "core/base/mem.h"

#define BOOT_ID_CHARS 36
#define GROWTH_BYTES 4096U

struct posix_memory {
    struct vfs_memory memory; // first member
    int fd;                   // holds the lock
    size_t mapped;            // bytes of address space
    char path[160];
};

// Allocates the pages now, because a store that finds /dev/shm full would raise SIGBUS.
static bool grow(struct vfs_memory *m, size_t bytes)
{
    struct posix_memory *p = (struct posix_memory *)m;
    size_t size = (bytes + GROWTH_BYTES - 1) / GROWTH_BYTES * GROWTH_BYTES;
    if (size > m->size && bytes <= p->mapped && posix_fallocate(p->fd, 0, (off_t)size) == 0)
        m->size = size;
    return bytes <= m->size;
}

static void remove_memory(struct vfs_memory *m)
{
    struct posix_memory *p = (struct posix_memory *)m;
    (void)unlink(p->path);
    (void)munmap(m->base, p->mapped);
    (void)close(p->fd);
    mem_free(p);
}

// The boot id is part of the name for systems on which /dev/shm is an ordinary directory. A container gets a
// new /dev/shm at each start, so it can mount one that lasts as /dev/shm/kraft.
static bool make_path(struct posix_memory *p, const char *name)
{
    char boot[BOOT_ID_CHARS + 1] = "";
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool known = read(fd, boot, BOOT_ID_CHARS) == BOOT_ID_CHARS;
    (void)close(fd);
    char joint = access("/dev/shm/kraft/.", W_OK) == 0 ? '/' : '-';
    return known && snprintf(p->path, sizeof p->path, "/dev/shm/kraft%c%s-%s", joint, name, boot) <
                        (int)sizeof p->path;
}

struct vfs_memory *vfs_posix_open_memory(struct vfs *fs, const char *name, size_t bytes_max)
{
    struct posix_memory p = {.memory = {.base = MAP_FAILED, .grow = grow, .remove = remove_memory},
                             .mapped = bytes_max};
    p.fd = make_path(&p, name) ? open(p.path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600) : -1;
    if (p.fd < 0)
        return NULL;
    struct stat st = {0}; // every user can create files there
    if (flock(p.fd, LOCK_EX | LOCK_NB) == 0 && fstat(p.fd, &st) == 0 && S_ISREG(st.st_mode) &&
        st.st_uid == geteuid() && st.st_nlink == 1)
        p.memory.base = mmap(NULL, bytes_max, PROT_READ | PROT_WRITE, MAP_SHARED, p.fd, 0);
    if (p.memory.base == MAP_FAILED) {
        (void)close(p.fd);
        return NULL;
    }
    p.memory.size = (size_t)st.st_size;
    struct posix_memory *kept = mem_alloc(sizeof *kept);
    *kept = p;
    return &kept->memory;
}
