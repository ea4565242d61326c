// SPDX-License-Identifier: Apache-2.0
// Tiered storage in the console: its table and its sums.
#ifndef KRAFT_CONSOLE_VIEW_TIER_H
#define KRAFT_CONSOLE_VIEW_TIER_H

#include "core/console/table.h"

extern const struct table_type table_tiers;

struct tier_totals {
    bool in_use;          // some broker has a store or leads a tiered partition
    int64_t remote_bytes; // of the partitions that were reported
};

struct tier_totals view_tier_totals(const struct view *v);
void view_add_remote_sizes(struct view *v); // sets topic_view.remote_size

#endif
