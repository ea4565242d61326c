// SPDX-License-Identifier: Apache-2.0
// Expands and runs the command of a rolling restart.
//
// Whoever can register a broker chooses its host and rack. Quoting cannot make such text safe, because the
// placeholder may stand inside quotes or reach a second shell through ssh. So only a plain host name is ever
// put into the command. The environment carries the rest as it is.
#include "tools/kraft-admin/brokers/node_command.h"

#include <ctype.h>
#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/strbuf.h"

static bool is_plain_host(const char *host)
{
    for (const char *at = host; *at; at++)
        if (!isalnum((unsigned char)*at) && *at != ':' && (at == host || !strchr(".-_", *at)))
            return false;
    return *host != 0;
}

static bool take(const char **at, const char *placeholder)
{
    bool found = strncmp(*at, placeholder, strlen(placeholder)) == 0;
    *at += found ? strlen(placeholder) : 0;
    return found;
}

const char *node_command_expand(struct admin *a, const char *template, const struct node_facts *node)
{
    struct strbuf text = {0};
    bool uses_host = false;
    for (const char *at = template; *at;) {
        if (take(&at, "${")) { // the shell's own
            strbuf_add_str(&text, "${");
        } else if (take(&at, "{id}")) {
            strbuf_printf(&text, "%d", node->id);
        } else if (take(&at, "{port}")) {
            strbuf_printf(&text, "%u", node->port);
        } else if (take(&at, "{host}")) {
            strbuf_add_str(&text, node->host);
            uses_host = true;
        } else {
            strbuf_add_char(&text, *at++);
        }
    }
    const char *command = arena_dup(&a->arena, strbuf_text(&text), text.len + 1);
    strbuf_fini(&text);
    if (!uses_host || is_plain_host(node->host))
        return command;
    (void)admin_refused(
        a, "node %d advertises no plain host name that could replace {host}; use {id} instead", node->id);
    return NULL;
}

// The variables do not start with KRAFT_, because a server that the command starts would read those as keys.
static bool export_facts(struct admin *a, const struct node_facts *node)
{
    return setenv("NODE_ID", arena_printf(&a->arena, "%d", node->id), 1) == 0 &&
           setenv("NODE_HOST", node->host, 1) == 0 &&
           setenv("NODE_PORT", arena_printf(&a->arena, "%u", node->port), 1) == 0 &&
           setenv("NODE_RACK", node->rack, 1) == 0;
}

int node_command_start(struct admin *a, const char *command, const struct node_facts *node, pid_t *pid)
{
    char shell[] = "/bin/sh", option[] = "-c";
    char *argv[] = {shell, option, arena_printf(&a->arena, "%s", command), NULL};
    posix_spawn_file_actions_t actions;
    int error = export_facts(a, node) ? posix_spawn_file_actions_init(&actions) : errno;
    if (error == 0) {
        (void)fflush(stdout);
        error = posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
        error = error ? error : posix_spawn(pid, shell, &actions, NULL, argv, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    return error == 0
               ? ADMIN_OK
               : admin_refused(a, "the command for node %d cannot be run: %s", node->id, strerror(error));
}

int node_command_wait(struct admin *a, pid_t pid, const struct node_facts *node)
{
    int status = 0;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return admin_refused(a, "the command for node %d cannot be awaited: %s", node->id,
                                 strerror(errno));
    if (WIFSIGNALED(status))
        return admin_refused(a, "the command for node %d was ended by signal %d", node->id, WTERMSIG(status));
    return status == 0 ? ADMIN_OK
                       : admin_refused(a, "the command for node %d exited with status %d", node->id,
                                       WEXITSTATUS(status));
}
