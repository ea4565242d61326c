// SPDX-License-Identifier: Apache-2.0
// The answer of a dry run that has no plan to show, only a sentence.
#ifndef KRAFT_TOOLS_ADMIN_DRY_RUN_H
#define KRAFT_TOOLS_ADMIN_DRY_RUN_H

#include "tools/kraft-admin/session/admin.h"

// Prints "would ...". In JSON that is the key `would`, beside `dry_run` and `destroys`. Returns ADMIN_OK.
int dry_run_would(struct admin *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
