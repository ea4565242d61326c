// SPDX-License-Identifier: Apache-2.0
// The commands for tiered storage, and how they open a broker's object store.
#ifndef KRAFT_TOOLS_ADMIN_TIER_H
#define KRAFT_TOOLS_ADMIN_TIER_H

#include "storage/remote/store.h"
#include "tools/kraft-admin/admin.h"

// The options that tier_open_store reads.
#define TIER_STORE_OPTIONS                                                                                   \
    {"config", "FILE", "a broker's properties; KAFKA_ and KRAFT_ variables apply as in the broker"},         \
    {                                                                                                        \
        "override", "KEY=VALUE", "replaces a key of the file; may be repeated"                               \
    }

extern const struct admin_verb tier_check_verbs[], tier_restore_verbs[], tier_status_verbs[];

// ADMIN_OK, or an exit code after printing the error. The caller closes the store.
int tier_open_store(struct admin *a, struct object_store **out);

#endif
