// SPDX-License-Identifier: Apache-2.0
// Looks for shares of the memory budget that are filling up, forget names early or refuse clients.
#include "core/server/health/node_problems.h"

#include "core/server/coordinator/coordinator.h"
#include "core/shard/name_patterns.h"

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

static const char *span_text(struct arena *arena, long long seconds)
{
    if (seconds < 120)
        return arena_printf(arena, "%lld s", seconds);
    if (seconds < 7200)
        return arena_printf(arena, "%lld min", seconds / 60);
    return arena_printf(arena, "%lld h", seconds / 3600);
}

static void add_notices(struct problems *list, struct broker *b, const struct coordinator *c,
                        const char *what)
{
    struct pattern_notice notices[PATTERN_NOTICES_MAX];
    int count = pattern_table_notices(coordinator_pattern_table(c), node_wall(b->node), notices);
    for (int i = 0; i < count; i++)
        problems_add(list, PROBLEM_FORGOTTEN_EARLY, OF_NODE(b->settings.id), "%s %s%s%s last %s", what,
                     notices[i].label, *notices[i].user_name ? " of user " : "", notices[i].user_name,
                     span_text(list->arena, notices[i].idle_ms / 1000));
}

void problems_of_leftovers(struct problems *list, struct broker *b)
{
    add_notices(list, b, b->transactions, "transactional ids");
    add_notices(list, b, b->groups, "groups");
}
