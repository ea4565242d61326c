// SPDX-License-Identifier: Apache-2.0
// The part of kraft-admin log-dirs that shows what is set aside.
#ifndef KRAFT_TOOLS_ADMIN_LOG_DIRS_ASIDE_H
#define KRAFT_TOOLS_ADMIN_LOG_DIRS_ASIDE_H

#include "tools/kraft-admin/session/asking.h"

// Adds the set_aside keys to the rows of this broker's directories. They are null if the broker cannot tell.
// The rows are filled after a failure too.
struct admin_result log_dirs_add_aside(struct admin *a, const struct kclient_node_call *asked, json_t *rows);
struct kclient_node_call *log_dirs_ask_aside(struct kclient_calls *calls, node_id broker); // for that
// Prints the items of all rows as one table, if there are any.
void log_dirs_print_aside(json_t *rows);

#endif
