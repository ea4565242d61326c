// SPDX-License-Identifier: Apache-2.0
// Looks for shares of the memory budget that are filling up or refuse clients.
#include "core/server/health/node_problems.h"

void problems_of_memory(struct problems *list, struct budget_share *share, enum budget_use use, node_id self,
                        mono_us now)
{
    enum budget_state state = budget_state(share, (int64_t)(now / 1000));
    if (state != BUDGET_AMPLE)
        problems_add(list, state == BUDGET_REFUSING ? PROBLEM_MEMORY_FULL : PROBLEM_MEMORY_LOW, OF_NODE(self),
                     "%s (%lld%% used)", budget_use_name(use), (long long)(share->used * 100 / share->limit));
}
