// SPDX-License-Identifier: Apache-2.0
// Repeats a command for --watch.
#ifndef KRAFT_TOOLS_ADMIN_WATCH_H
#define KRAFT_TOOLS_ADMIN_WATCH_H

#include "tools/kraft-admin/session/admin.h"

// Returns if the first round fails without an answer, or the output is closed. Later failures are only shown.
int watch_run(struct admin *a, int (*run)(struct admin *a));

#endif
