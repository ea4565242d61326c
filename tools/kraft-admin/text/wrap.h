// SPDX-License-Identifier: Apache-2.0
// Breaks lines of prose between words, and keeps each command in them on one line, so that it can be copied.
#ifndef KRAFT_TOOLS_ADMIN_WRAP_H
#define KRAFT_TOOLS_ADMIN_WRAP_H

#include "tools/kraft-admin/text/view.h"

// Prints a view of lines for a screen of `columns`; with 0, the lines stay whole. The rest of a line is
// indented further than its start. A word or a command that is wider than the screen gets a line of its own.
void wrap_print(const struct view *v, json_t *answer, int columns, FILE *out);

#endif
