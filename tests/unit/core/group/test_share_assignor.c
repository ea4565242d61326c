// SPDX-License-Identifier: Apache-2.0
// The assignor of share groups: balance and stickiness for all small sizes, from random earlier assignments.
#include "core/group/share/share_assignor.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define SIZE_MAX_TRIED 24

static void check_balance(const struct share_pool *pool, const struct share_assignment *assignments,
                          int32_t count)
{
    bool held[SIZE_MAX_TRIED][SIZE_MAX_TRIED] = {0};
    int32_t load[SIZE_MAX_TRIED] = {0};
    int32_t sharing = (pool->members_count + pool->partitions_count - 1) / pool->partitions_count;
    assert_int_equal(count, sharing * pool->partitions_count);
    for (int32_t i = 0; i < count; i++) {
        assert_int_equal(assignments[i].partition, i / sharing);
        assert_in_range(assignments[i].member, 0, pool->members_count - 1);
        assert_false(held[assignments[i].member][assignments[i].partition]);
        held[assignments[i].member][assignments[i].partition] = true;
        load[assignments[i].member]++;
    }
    for (int32_t m = 0; m < pool->members_count; m++)
        assert_in_range(load[m], count / pool->members_count,
                        (count + pool->members_count - 1) / pool->members_count);
}

static int32_t count_kept(const struct share_pool *pool, const struct share_assignment *assignments,
                          int32_t count)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < count; i++)
        for (int32_t j = 0; j < pool->previous_count; j++)
            kept += assignments[i].member == pool->previous[j].member &&
                    assignments[i].partition == pool->previous[j].partition;
    return kept;
}

static void any_start_ends_balanced_and_then_stays(void **state)
{
    struct history h;
    history_init(&h, 7);
    struct share_assignment previous[SIZE_MAX_TRIED * SIZE_MAX_TRIED];
    for (int32_t size = 0; size < SIZE_MAX_TRIED * SIZE_MAX_TRIED * 4; size++) {
        struct share_pool pool = {.members_count = 1 + size % SIZE_MAX_TRIED,
                                  .partitions_count = 1 + size / SIZE_MAX_TRIED % SIZE_MAX_TRIED,
                                  .previous = previous};
        uint64_t percent = history_random(&h, 60);
        for (int32_t m = 0; m < pool.members_count; m++)
            for (int32_t p = 0; p < pool.partitions_count; p++)
                if (history_random(&h, 100) < percent)
                    previous[pool.previous_count++] = (struct share_assignment){m, p};
        int32_t count;
        pool.previous = share_assign(&pool, &h.arena, &count);
        pool.previous_count = count;
        check_balance(&pool, pool.previous, count);
        const struct share_assignment *again = share_assign(&pool, &h.arena, &count);
        assert_int_equal(count_kept(&pool, again, count), count);
        arena_reset(&h.arena);
    }
    history_fini(&h);
}

static void a_new_member_takes_only_its_share(void **state)
{
    struct arena arena;
    arena_init(&arena);
    struct share_pool pool = {.members_count = 3, .partitions_count = 12};
    int32_t count;
    pool.previous = share_assign(&pool, &arena, &count);
    pool.previous_count = count;
    pool.members_count = 4;
    const struct share_assignment *assignments = share_assign(&pool, &arena, &count);
    assert_int_equal(count_kept(&pool, assignments, count), 9);
    arena_fini(&arena);
}

TEST_GROUP("share_assignor")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_start_ends_balanced_and_then_stays),
        cmocka_unit_test(a_new_member_takes_only_its_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
