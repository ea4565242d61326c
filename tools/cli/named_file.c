// SPDX-License-Identifier: Apache-2.0
// Opens named files and standard input in the same way.
#include "tools/cli/named_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

int named_file_open(const char *path, int flags)
{
    static bool taken; // a second reader would find it empty, and not notice
    if (strcmp(path, "-") != 0)
        return open(path, O_RDONLY | O_CLOEXEC | flags);
    if (taken) {
        errno = EBUSY;
        return -1;
    }
    taken = true;
    return fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

FILE *named_file_stream(const char *path)
{
    int fd = named_file_open(path, 0);
    return fd < 0 ? NULL : fdopen(fd, "r");
}
