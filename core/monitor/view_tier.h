// SPDX-License-Identifier: Apache-2.0
// Tiered storage in the console: its table, its sums and its problems.
#ifndef KRAFT_MONITOR_VIEW_TIER_H
#define KRAFT_MONITOR_VIEW_TIER_H

#include "core/monitor/table.h"

extern const struct table_type table_tiers;

struct tier_totals {
    bool in_use;           // some broker has a store or leads a tiered partition
    int64_t remote_bytes;  // of the partitions that were reported
    int64_t failing, late; // partitions
    int64_t failing_stores;
    broker_id failing_store; // the broker of one of them
};

struct tier_totals view_tier_totals(const struct view *v);
void view_add_remote_sizes(struct view *v); // sets topic_view.remote_size

#endif
