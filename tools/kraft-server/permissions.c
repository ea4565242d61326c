// SPDX-License-Identifier: Apache-2.0
// Checks the node's access to its directories before the storage layer, which knows nothing of users, fails.
#include "tools/kraft-server/permissions.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/shell_word.h"

struct user_name {
    char text[64];
};

static struct user_name name_of(uid_t uid)
{
    struct user_name name;
    char strings[1024];
    struct passwd entry, *user;
    if (getpwuid_r(uid, &entry, strings, sizeof strings, &user) == 0 && user)
        (void)snprintf(name.text, sizeof name.text, "%s", user->pw_name);
    else
        (void)snprintf(name.text, sizeof name.text, "%u", uid);
    return name;
}

static int explain(const char *dir, const char *path, struct errmsg *msg)
{
    struct user_name self = name_of(geteuid());
    struct stat status;
    if (stat(path, &status) != 0)
        return err_set(msg, ERR_IO, "%s: Permission denied: user %s may not enter a directory above it", path,
                       self.text);
    struct errmsg cause;
    char program[sizeof(struct user_name) + 16] = "chmod -R u+rwX";
    if (status.st_uid == geteuid()) {
        (void)err_set(&cause, ERR_IO, "%s: Permission denied by its mode %03o", path, status.st_mode & 0777);
    } else {
        (void)err_set(&cause, ERR_IO, "%s: Permission denied: it belongs to %s, and the server runs as %s",
                      path, name_of(status.st_uid).text, self.text);
        (void)snprintf(program, sizeof program, "chown -R %s", self.text);
    }
    // A message that is cut within the path would have root change a directory above.
    struct shell_word word = shell_word(slice_str(dir));
    bool fits =
        strlen(cause.text) + strlen(". Run: ") + strlen(program) + strlen(word.text) + 1 < ERRMSG_BYTES;
    return err_set(msg, ERR_IO, "%s. Run: %s %s", cause.text, program, fits ? word.text : "DIRECTORY");
}

static int check_directory(const char *dir, bool holds_metadata, struct errmsg *msg)
{
    static const struct {
        const char *name;
        int mode;
        bool metadata; // matters only in the directory of the metadata log
    } entries[] = {{"", R_OK | W_OK | X_OK, false},
                   {"/.lock", R_OK | W_OK, false},
                   {"/meta.properties", R_OK, false},
                   {"/__cluster_metadata-0", R_OK | W_OK | X_OK, true}};
    for (size_t i = 0; i < sizeof entries / sizeof *entries; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%s%s", dir, entries[i].name);
        if ((holds_metadata || !entries[i].metadata) &&
            faccessat(AT_FDCWD, path, entries[i].mode, AT_EACCESS) != 0 && errno == EACCES)
            return explain(dir, path, msg);
    }
    return 0;
}

int permissions_check(const struct server_config *c, struct log_sink *log, struct errmsg *msg)
{
    int err = check_directory(c->metadata_log_dir, true, msg);
    for (uint32_t i = 0, denied = 0; err == 0 && c->is_broker && i < c->log_dirs_count; i++) {
        struct errmsg why;
        if (check_directory(c->log_dirs[i], false, &why) == 0)
            continue;
        if (++denied == c->log_dirs_count)
            err = err_set(msg, ERR_IO, "%s", why.text);
        else
            log_error(log, "server", "no access to a log directory", "reason=%s", why.text);
    }
    return err;
}
