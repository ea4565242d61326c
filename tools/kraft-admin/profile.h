// SPDX-License-Identifier: Apache-2.0
// Finds the cluster and the client properties that the options, the environment or a profile name.
#ifndef KRAFT_TOOLS_ADMIN_PROFILE_H
#define KRAFT_TOOLS_ADMIN_PROFILE_H

#include "core/config/values.h"
#include "tools/kraft-admin/admin.h"

// Adds the client properties to `values`, under Java's keys, and returns the bootstrap list. NULL: a->err
// says what is wrong.
const char *profile_resolve(struct admin *a, struct config_values *values);

#endif
