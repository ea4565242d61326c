// SPDX-License-Identifier: Apache-2.0
// Completion for bash, zsh and fish.
//
// A shell's script runs `PROGRAM --help=complete WORD...` with the words up to the cursor. The program prints
// the candidates for the last word, one per line, or exits with COMPLETION_FILES if that word names a file.
#ifndef KRAFT_TOOLS_CLI_COMPLETION_H
#define KRAFT_TOOLS_CLI_COMPLETION_H

#include "tools/cli/args.h"

#define COMPLETION_FILES 1

// Returns false, and prints nothing, for an unknown shell.
bool completion_print_script(const struct args_program *p, const char *shell);
// Prints the candidates for `word` and returns the exit status. `a` is the parsed line, and `before` has the
// earlier words that are not options, each followed by a space.
int completion_answer(const struct args *a, const char *before, const char *word);
// For a program's `complete`: prints the value and the suffix if the value begins with what was typed.
void completion_offer(const char *value, const char *suffix);

#endif
