// SPDX-License-Identifier: Apache-2.0
// System calls of kraft-format: the configuration file, directories, random bytes.
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/shell_word.h"
#include "core/base/uuid.h"
#include "storage/file_modes.h"
#include "tools/cli/load_config.h"
#include "tools/kraft-format/format.h"

void format_random(void *out, size_t len)
{
    uint8_t *p = out;
    while (len > 0) {
        ssize_t n = getrandom(p, len, 0);
        if (n < 0 && errno != EINTR) {
            UNREACHABLE("the kernel gives random bytes to everybody");
        }
        p += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
    }
}

struct uuid format_random_uuid(void *data)
{
    uint8_t bytes[16];
    struct uuid id;
    do {
        format_random(bytes, sizeof bytes);
    } while (!uuid_from_random(bytes, &id));
    return id;
}

static int make_one(const char *path, mode_t mode, struct errmsg *msg)
{
    if (mkdir(path, mode) == 0) {
        return 0;
    }
    struct stat st;
    if (errno == EEXIST && stat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
        return 0;
    }
    if (errno == EEXIST) {
        return err_set(msg, ERR_EXISTS, "%s is a file, not a directory: name another directory in log.dirs",
                       path);
    }
    return err_set(msg, ERR_IO,
                   "the directory %s cannot be created (%s): create it and give it to the user that runs the "
                   "server, or name another one in log.dirs",
                   path, strerror(errno));
}

// Root's files in another user's directory most likely belong to a server that runs as that user.
static void warn_of_owner(const char *path, uid_t owner)
{
    if (geteuid() != 0 || owner == 0) {
        return;
    }
    char number[16];
    const struct passwd *user = getpwuid(owner);
    snprintf(number, sizeof number, "%u", owner);
    const char *name = user ? user->pw_name : number;
    fprintf(stderr,
            "kraft-format: warning: the new files belong to root. If the server runs as %s, first run: chown "
            "-R %s %s\n",
            name, SHELL_WORD(name), SHELL_WORD(path));
}

int format_make_directory(const char *path, struct errmsg *msg)
{
    char *copy = mem_strdup(path);
    struct stat status;
    uid_t owner =
        stat(*path == '/' ? "/" : ".", &status) == 0 ? status.st_uid : 0; // of the last part that exists
    int rc = 0;
    for (char *p = copy + 1; *copy && rc == 0; p++) {
        if (*p == '/' || *p == '\0') {
            bool is_last = p[strspn(p, "/")] == '\0';
            char kept = *p;
            *p = '\0';
            owner = stat(copy, &status) == 0 ? status.st_uid : owner;
            rc = make_one(copy, is_last ? MODE_OF_DIRECTORY : MODE_OF_PARENT, msg);
            *p = kept;
            if (kept == '\0') {
                break;
            }
        }
    }
    if (rc == 0 && access(path, W_OK | X_OK) != 0) {
        rc = err_set(msg, ERR_IO,
                     "the directory %s cannot be written (%s): give it to the user that runs the server",
                     path, strerror(errno));
    }
    if (rc == 0) {
        warn_of_owner(path, owner);
    }
    mem_free(copy);
    return rc;
}

static void print_warning(void *data, const char *text)
{
    fprintf(stderr, "kraft-format: warning: %s\n", text);
}

enum format_exit format_load_config(const struct format_options *o, struct server_config **out)
{
    struct errmsg msg = {""};
    struct config_warn warn = {print_warning, NULL};
    *out = NULL;
    int rc = load_config(o->config_path, o->overrides, o->overrides_count, &warn, out, &msg);
    if (rc) {
        fprintf(stderr, "kraft-format: %s\n", msg.text);
    }
    return rc == 0 ? FORMAT_OK : rc == ERR_IO ? FORMAT_FAILED : FORMAT_REFUSED;
}
