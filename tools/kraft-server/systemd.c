// SPDX-License-Identifier: Apache-2.0
// systemd's notification protocol, which is one datagram and needs no library.
#include "tools/kraft-server/systemd.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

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

static void check_directory(const char *path)
{
    if (access(path, W_OK) != 0 && errno == EROFS)
        fprintf(stderr,
                "kraft-server: %s is read-only; add ReadWritePaths=%s to the unit with 'systemctl edit'\n",
                path, path);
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
