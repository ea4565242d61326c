// SPDX-License-Identifier: Apache-2.0
// The options that mean the same in all commands of a kind.
#ifndef KRAFT_TOOLS_ADMIN_HABITS_H
#define KRAFT_TOOLS_ADMIN_HABITS_H

#include "tools/kraft-admin/session/admin.h"

// A copy of the verb that also has the options of its flags.
const struct args_command *habits_add(const struct admin_verb *v, struct arena *arena);
// Whether this command line changes something.
bool habits_changes(const struct args *args);
// Checks those options before anything is sent. ADMIN_OK, or an exit code after printing the error.
int habits_check(struct admin *a);

#endif
