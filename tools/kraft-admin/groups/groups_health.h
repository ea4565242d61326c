// SPDX-License-Identifier: Apache-2.0
// The part of kraft-admin health that compares the commits of groups with the ends of their logs.
#ifndef KRAFT_TOOLS_ADMIN_GROUPS_HEALTH_H
#define KRAFT_TOOLS_ADMIN_GROUPS_HEALTH_H

#include "core/health/problems.h"
#include "tools/kraft-admin/session/admin.h"

// Looks at the groups and topics that the user may describe, and prints nothing. Returns 0, or an ERR_ code
// with a->err set if some were left out: ERR_AGAIN while a coordinator loads or moves.
int groups_check_health(struct admin *a, struct problems *found);

#endif
