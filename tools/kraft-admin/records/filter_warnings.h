// SPDX-License-Identifier: Apache-2.0
// Warns of the conditions of --filter that could not be tested.
#ifndef KRAFT_TOOLS_ADMIN_FILTER_WARNINGS_H
#define KRAFT_TOOLS_ADMIN_FILTER_WARNINGS_H

#include "core/decode/filter.h"
#include "tools/kraft-admin/session/admin.h"

#define FILTER_CONDITIONS_MAX (FILTER_BYTES_MAX / 4) // the shortest, with its operator, is "key||"

// What has been said of each condition. Zero it.
struct filter_warnings {
    bool of_obstacle[FILTER_CONDITIONS_MAX], of_missing[FILTER_CONDITIONS_MAX];
};

// Each does nothing if `filter` is NULL.
// For a command that may never end: says once what a condition has met so far.
void filter_warnings_so_far(struct filter_warnings *said, struct admin *a, const struct field_filter *filter);
void filter_warnings_at_end(struct admin *a, const struct field_filter *filter);

#endif
