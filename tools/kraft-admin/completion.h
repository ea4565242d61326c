// SPDX-License-Identifier: Apache-2.0
// Completes the values of options for a shell.
#ifndef KRAFT_TOOLS_ADMIN_COMPLETION_H
#define KRAFT_TOOLS_ADMIN_COMPLETION_H

#include "tools/cli/args.h"

// The `complete` of the program.
void admin_complete(const struct args *args, const struct args_option *option, const char *name);

#endif
