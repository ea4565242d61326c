// SPDX-License-Identifier: Apache-2.0
// Fetches the facts that decide whether a change can be undone; for impact_facts.c, which mutes the failures.
#ifndef KRAFT_TOOLS_ADMIN_UNDO_FACTS_H
#define KRAFT_TOOLS_ADMIN_UNDO_FACTS_H

#include "core/impact/impact.h"
#include "tools/kraft-admin/session/admin.h"

// For how long the cluster keeps what is removed, in ms, or IMPACT_UNKNOWN.
int64_t undo_facts_time(struct admin *a);
struct impact_undo undo_facts_of_topic(struct admin *a, struct slice topic);

#endif
