// SPDX-License-Identifier: Apache-2.0
// Keeps the previous assignments that fit the balance, then gives the free ones to the members that have
// fewest.
#include "core/group/share/share_assignor.h"

struct assigning {
    const struct share_pool *pool;
    int32_t sharing;                      // members per partition
    struct share_assignment *assignments; // `sharing` for each partition, the taken ones first
    int32_t *taken;                       // by partition
    int32_t *load;                        // by member
    int32_t free;                         // assignments
};

static bool try_assign(struct assigning *s, struct share_assignment assignment)
{
    struct share_assignment *row = s->assignments + (size_t)assignment.partition * (size_t)s->sharing;
    int32_t *taken = &s->taken[assignment.partition];
    if (*taken == s->sharing)
        return false;
    for (int32_t i = 0; s->load[assignment.member] > 0 && i < *taken; i++)
        if (row[i].member == assignment.member)
            return false;
    row[(*taken)++] = assignment;
    s->load[assignment.member]++;
    s->free--;
    return true;
}

static void keep_previous(struct assigning *s)
{
    const struct share_pool *pool = s->pool;
    int32_t quota = s->free / pool->members_count;
    int32_t extra = s->free % pool->members_count; // members that get one more
    for (int32_t i = 0; i < pool->previous_count; i++)
        if (s->load[pool->previous[i].member] < quota)
            (void)try_assign(s, pool->previous[i]);
    for (int32_t i = 0; i < pool->previous_count && extra > 0; i++)
        if (s->load[pool->previous[i].member] == quota && try_assign(s, pool->previous[i]))
            extra--;
}

// In round N, each member that has N partitions gets another.
static void fill(struct assigning *s)
{
    int32_t first_free = 0;
    for (int32_t round = 0; s->free > 0; round++) {
        for (int32_t member = 0; member < s->pool->members_count && s->free > 0; member++) {
            if (s->load[member] != round)
                continue;
            while (s->taken[first_free] == s->sharing)
                first_free++;
            for (int32_t p = first_free; p < s->pool->partitions_count; p++)
                if (try_assign(s, (struct share_assignment){member, p}))
                    break;
        }
    }
}

struct share_assignment *share_assign(const struct share_pool *pool, struct arena *scratch, int32_t *count)
{
    struct assigning s = {
        .pool = pool,
        .sharing = (pool->members_count + pool->partitions_count - 1) / pool->partitions_count,
        .taken = arena_zalloc(scratch, (size_t)pool->partitions_count * sizeof *s.taken),
        .load = arena_zalloc(scratch, (size_t)pool->members_count * sizeof *s.load),
    };
    *count = s.free = s.sharing * pool->partitions_count;
    s.assignments = arena_zalloc(scratch, (size_t)*count * sizeof *s.assignments);
    keep_previous(&s);
    fill(&s);
    return s.assignments;
}
