// SPDX-License-Identifier: Apache-2.0
// A preloaded library that makes each sync take SYNC_DELAY_US microseconds more, as on a network volume.
//
// The syncs of different threads overlap. The pause follows the real call, so it makes no later write
// durable.
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct timespec delay;

__attribute__((constructor)) static void read_delay(void)
{
    const char *text = getenv("SYNC_DELAY_US");
    long us = text ? strtol(text, NULL, 10) : 0;
    delay = (struct timespec){.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
}

static int sync_slowly(long call, int fd)
{
    int result = (int)syscall(call, fd);
    int error = errno;
    for (struct timespec left = delay; nanosleep(&left, &left) != 0 && errno == EINTR;)
        continue;
    errno = error;
    return result;
}

__attribute__((visibility("default"))) int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}

__attribute__((visibility("default"))) int fdatasync(int fd)
{
    return sync_slowly(SYS_fdatasync, fd);
}

__attribute__((visibility("default"))) int syncfs(int fd)
{
    return sync_slowly(SYS_syncfs, fd);
}
