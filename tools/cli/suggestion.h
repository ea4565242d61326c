// SPDX-License-Identifier: Apache-2.0
// Suggests the command that a mistyped one probably means. Private to args.c.
#ifndef KRAFT_TOOLS_CLI_SUGGESTION_H
#define KRAFT_TOOLS_CLI_SUGGESTION_H

#include "tools/cli/args.h"

struct suggestion {
    char text[100];      // "; did you mean 'NAME'?", or empty
    const char *command; // its whole name, or NULL
};

// `second` is empty if only one word was typed.
struct suggestion suggest_command(const struct args_program *p, const char *first, const char *second);

#endif
