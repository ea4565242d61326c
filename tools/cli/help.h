// SPDX-License-Identifier: Apache-2.0
// Prints --help from the tables of args.h.
#ifndef KRAFT_TOOLS_CLI_HELP_H
#define KRAFT_TOOLS_CLI_HELP_H

#include <stdio.h>

#include "tools/cli/args.h"

extern const struct args_option help_options[]; // --help and --version

#define HELP_OTHER_COMMANDS SIZE_MAX // as the index of a section: the commands that none names

const char *help_section_title(const struct args_program *p, size_t section);
// The commands of a section, in the order of --help. NULL after the last.
const struct args_command *help_section_command(const struct args_program *p, size_t section, size_t index);

// Lists the commands that start with `prefix`. Prints nothing and returns false if there are none.
bool help_print_commands(FILE *out, const struct args_program *p, const char *prefix);
void help_print_command(FILE *out, const struct args_program *p, const struct args_command *c);

// The build runs each program with --help=man to make the page that it installs.
void help_print_man_page(FILE *out, const struct args_program *p);
// For --help=markdown: the program's pages of the command reference, each after a line "<!-- NAME.md -->".
void help_print_reference(FILE *out, const struct args_program *p);

#endif
