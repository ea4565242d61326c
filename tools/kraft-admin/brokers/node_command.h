// SPDX-License-Identifier: Apache-2.0
// Runs the user's shell command for one node of the cluster.
#ifndef KRAFT_TOOLS_ADMIN_NODE_COMMAND_H
#define KRAFT_TOOLS_ADMIN_NODE_COMMAND_H

#include <sys/types.h>

#include "tools/kraft-admin/session/admin.h"

struct node_facts {
    node_id id;       // node.id
    const char *host; // as it is advertised; "" if unknown
    uint16_t port;    // of that listener
    const char *rack; // "" if there is none
};

// Replaces {id}, {host} and {port}. The result is in the arena; NULL after printing an error.
const char *node_command_expand(struct admin *a, const char *template, const struct node_facts *node);
// Start an expanded command with /bin/sh, and wait for it. Its output goes to standard error. ADMIN_OK, or an
// exit code after printing the error.
int node_command_start(struct admin *a, const char *command, const struct node_facts *node, pid_t *pid);
int node_command_wait(struct admin *a, pid_t pid, const struct node_facts *node);

#endif
