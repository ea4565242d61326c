// SPDX-License-Identifier: Apache-2.0
// Preloaded into a server: reads, writes and syncs below a path wait while the link $HANG_LINK points to it.
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static void wait_for_disk(int fd)
{
    const char *link = getenv("HANG_LINK");
    char name[32], path[PATH_MAX] = "", hung[PATH_MAX];
    (void)snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (!link || readlink(name, path, sizeof path - 1) < 0)
        return;
    for (ssize_t len; (len = readlink(link, hung, sizeof hung)) > 0 && strncmp(path, hung, (size_t)len) == 0;)
        (void)usleep(10000);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    wait_for_disk(fd);
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    wait_for_disk(fd);
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwritev64(int fd, const struct iovec *iovec, int count, off64_t offset)
{
    wait_for_disk(fd);
    return syscall(SYS_pwritev, fd, iovec, count, offset, 0L);
}

int fdatasync(int fildes)
{
    wait_for_disk(fildes);
    return (int)syscall(SYS_fdatasync, fildes);
}
