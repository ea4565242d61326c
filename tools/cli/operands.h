// SPDX-License-Identifier: Apache-2.0
// Turns operands into the options that a command's `positional` names. Private to args.c.
#ifndef KRAFT_TOOLS_CLI_OPERANDS_H
#define KRAFT_TOOLS_CLI_OPERANDS_H

#include "tools/cli/args.h"

// Moves words to the options, and leaves those that fit nowhere. Leaves one value of each option that is
// not repeatable. Sets a->error and returns false if there are too many, or if the command refuses a repeat.
bool operands_assign(struct args *a);
// How many names of `positional` have no value yet.
int operands_missing(const struct args *a);

#endif
