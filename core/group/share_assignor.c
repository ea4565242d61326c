// SPDX-License-Identifier: Apache-2.0
// Keeps the previous seats that fit the balance, then gives the free ones to the members that have fewest.
#include "core/group/share_assignor.h"

struct seating {
    const struct share_pool *pool;
    int32_t sharing;          // members per partition
    struct share_seat *seats; // `sharing` for each partition, the taken ones first
    int32_t *taken;           // by partition
    int32_t *load;            // by member
    int32_t free;             // seats
};

static bool try_seat(struct seating *s, struct share_seat seat)
{
    struct share_seat *row = s->seats + (size_t)seat.partition * (size_t)s->sharing;
    int32_t *taken = &s->taken[seat.partition];
    if (*taken == s->sharing)
        return false;
    for (int32_t i = 0; s->load[seat.member] > 0 && i < *taken; i++)
        if (row[i].member == seat.member)
            return false;
    row[(*taken)++] = seat;
    s->load[seat.member]++;
    s->free--;
    return true;
}

static void keep_previous(struct seating *s)
{
    const struct share_pool *pool = s->pool;
    int32_t quota = s->free / pool->members_count;
    int32_t extra = s->free % pool->members_count; // members that get one more
    for (int32_t i = 0; i < pool->previous_count; i++)
        if (s->load[pool->previous[i].member] < quota)
            (void)try_seat(s, pool->previous[i]);
    for (int32_t i = 0; i < pool->previous_count && extra > 0; i++)
        if (s->load[pool->previous[i].member] == quota && try_seat(s, pool->previous[i]))
            extra--;
}

// In round N, each member that has N partitions gets another.
static void fill(struct seating *s)
{
    int32_t first_free = 0;
    for (int32_t round = 0; s->free > 0; round++) {
        for (int32_t member = 0; member < s->pool->members_count && s->free > 0; member++) {
            if (s->load[member] != round)
                continue;
            while (s->taken[first_free] == s->sharing)
                first_free++;
            for (int32_t p = first_free; p < s->pool->partitions_count; p++)
                if (try_seat(s, (struct share_seat){member, p}))
                    break;
        }
    }
}

struct share_seat *share_assign(const struct share_pool *pool, struct arena *scratch, int32_t *count)
{
    struct seating s = {
        .pool = pool,
        .sharing = (pool->members_count + pool->partitions_count - 1) / pool->partitions_count,
        .taken = arena_zalloc(scratch, (size_t)pool->partitions_count * sizeof *s.taken),
        .load = arena_zalloc(scratch, (size_t)pool->members_count * sizeof *s.load),
    };
    *count = s.free = s.sharing * pool->partitions_count;
    s.seats = arena_zalloc(scratch, (size_t)*count * sizeof *s.seats);
    keep_previous(&s);
    fill(&s);
    return s.seats;
}
