// SPDX-License-Identifier: Apache-2.0
// The commands that pause and resume retention and compaction.
#ifndef KRAFT_TOOLS_ADMIN_CLEANUP_H
#define KRAFT_TOOLS_ADMIN_CLEANUP_H

#include "tools/kraft-admin/session/admin.h"

extern const struct admin_verb cleanup_verbs[];

#endif
