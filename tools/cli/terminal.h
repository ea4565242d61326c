// SPDX-License-Identifier: Apache-2.0
// Keeps text that other people chose, such as names and records, from driving the user's terminal.
#ifndef KRAFT_TOOLS_CLI_TERMINAL_H
#define KRAFT_TOOLS_CLI_TERMINAL_H

#include "core/base/strbuf.h"

// Appends the text with its control characters escaped, except the ASCII ones in `allowed`. Those below the
// space and bytes that are not UTF-8 become \xNN. U+007F to U+009F become \u00NN, so that JSON stays valid.
void terminal_escape(struct strbuf *out, struct slice text, const char *allowed);
// From now on, stdout and stderr escape everything but newlines and tabs, if they are terminals.
void terminal_guard(void);
// Writes a control sequence of the program's own to STDOUT_FILENO or STDERR_FILENO.
void terminal_control(int fd, const char *sequence);

struct terminal_size {
    int columns, lines;
};

// Of standard output. Zeros if that is no terminal, or one that does not tell.
struct terminal_size terminal_size(void);

#endif
