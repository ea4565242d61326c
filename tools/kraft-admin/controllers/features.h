// SPDX-License-Identifier: Apache-2.0
// What other verbs use of kraft-admin features.
#ifndef KRAFT_TOOLS_ADMIN_FEATURES_H
#define KRAFT_TOOLS_ADMIN_FEATURES_H

#include "tools/kraft-admin/session/admin.h"

// The level in force; 0 if the feature is off.
struct admin_result features_level(struct admin *a, const char *name, int *level);
// Sets each level that is in force in the object `levels`.
struct admin_result features_levels(struct admin *a, json_t *levels);

#endif
