// SPDX-License-Identifier: Apache-2.0
// The commands for tiered storage.
#ifndef KRAFT_TOOLS_ADMIN_TIER_H
#define KRAFT_TOOLS_ADMIN_TIER_H

#include "tools/kraft-admin/session/admin.h"

extern const struct admin_verb tier_adopt_verbs[], tier_check_verbs[], tier_restore_verbs[],
    tier_status_verbs[];

#endif
