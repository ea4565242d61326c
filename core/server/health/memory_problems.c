// SPDX-License-Identifier: Apache-2.0
// Looks for shares of the memory budget that are filling up or refuse clients.
#include "core/server/health/node_problems.h"

#define PEAK_MS 300000 // for which requests and fetch sessions may fill their shares without a warning

void problems_of_memory(struct problems *list, struct budget_share *share, enum budget_use use, node_id self,
                        mono_us now)
{
    bool has_peaks = use == BUDGET_REQUESTS || use == BUDGET_SESSIONS;
    enum budget_state state = budget_state(share, (int64_t)(now / 1000), has_peaks ? PEAK_MS : 0);
    // A coordinator can load more than its share, and then refuses the next new client (shard_may_grow).
    bool is_of_coordinator = use == BUDGET_GROUPS || use == BUDGET_TRANSACTIONS;
    if (state == BUDGET_SHORT && is_of_coordinator && budget_needed(share) > share->limit - share->limit / 8)
        state = BUDGET_REFUSING;
    if (state != BUDGET_AMPLE)
        problems_add(list, state == BUDGET_REFUSING ? PROBLEM_MEMORY_FULL : PROBLEM_MEMORY_LOW, OF_NODE(self),
                     "%s (%lld%% used)", budget_use_name(use), (long long)(share->used * 100 / share->limit));
}
