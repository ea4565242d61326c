// SPDX-License-Identifier: Apache-2.0
// Finds the cluster and the client properties that the options, the environment or a profile name.
#ifndef KRAFT_TOOLS_ADMIN_PROFILE_H
#define KRAFT_TOOLS_ADMIN_PROFILE_H

#include "core/config/values.h"
#include "core/security/settings_review.h"
#include "tools/kraft-admin/session/admin.h"

// Adds the client properties to `values`, under Java's keys, and returns the bootstrap list. NULL: a->err
// says what is wrong.
const char *profile_resolve(struct admin *a, struct config_values *values, struct settings_review *review);
json_t *profile_names(struct admin *a); // a sorted array

// ---- profile_options.c

// What a client property with certain values means for a command. A table ends with {0}.
struct profile_option {
    const char *key;
    const char *values; // such as "a|b", in any case
    const char *option; // that it stands for; NULL if the command does that anyway
    const char *value;  // of that option; NULL for a flag
    const char *unless; // options, such as "a|b", that override the property; may be NULL
};

// Adds the options that the client properties stand for. Warns of every other property of producers
// and consumers that does not match one of the `foreign` patterns, which end with NULL.
void profile_apply(struct admin *a, const struct profile_option *table, const char *const *foreign);
void profile_warn(struct admin *a, const struct settings_review *review); // prints its warnings

#endif
