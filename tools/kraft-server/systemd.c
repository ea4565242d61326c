// SPDX-License-Identifier: Apache-2.0
// systemd's notification protocol, which is one datagram and needs no library.
#include "tools/kraft-server/systemd.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "core/base/shell_word.h"

void systemd_notify(const char *state)
{
    struct slice path = slice_str(getenv("NOTIFY_SOCKET"));
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path.len == 0 || path.len >= sizeof address.sun_path)
        return;
    memcpy(address.sun_path, path.data, path.len);
    if (address.sun_path[0] == '@') // an abstract socket
        address.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                 (socklen_t)(offsetof(struct sockaddr_un, sun_path) + path.len));
    (void)close(fd);
}

// Children inherit the variable, so it counts only for the very stream that it names.
bool systemd_is_journal(int fd)
{
    const char *named = getenv("JOURNAL_STREAM");
    struct stat stream;
    if (!named || fstat(fd, &stream) != 0)
        return false;
    char actual[sizeof "18446744073709551615:18446744073709551615"];
    (void)snprintf(actual, sizeof actual, "%llu:%llu", (unsigned long long)stream.st_dev,
                   (unsigned long long)stream.st_ino);
    return strcmp(named, actual) == 0;
}

const char *systemd_priority(bool journal, enum log_level level)
{
    static const char *const prefixes[] = {[LOG_LEVEL_ERROR] = "<3>",
                                           [LOG_LEVEL_WARN] = "<4>",
                                           [LOG_LEVEL_INFO] = "<6>",
                                           [LOG_LEVEL_DEBUG] = "<7>"};
    return journal ? prefixes[level] : "";
}

static void check_directory(const char *path)
{
    if (access(path, W_OK) != 0 && errno == EROFS)
        fprintf(stderr,
                "%skraft-server: %s is read-only; add ReadWritePaths=%s to the unit with 'systemctl edit'\n",
                systemd_priority(systemd_is_journal(STDERR_FILENO), LOG_LEVEL_ERROR), path, SHELL_WORD(path));
}

void systemd_check_directories(const struct server_config *c)
{
    if (!getenv("NOTIFY_SOCKET"))
        return;
    for (uint32_t i = 0; i < c->log_dirs_count; i++)
        check_directory(c->log_dirs[i]);
    if (strcmp(c->metadata_log_dir, c->log_dirs[0]) != 0)
        check_directory(c->metadata_log_dir);
}
