// SPDX-License-Identifier: Apache-2.0
// Seeded property tests of the planner.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "core/planner/planner.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define SEEDS 400
#define BROKERS_MAX 16
#define PARTITIONS_MAX 300
#define GB 1000000000LL

// Broker ids are their indexes.
struct world {
    struct cluster random; // only its seed is used
    uint64_t seed;
    struct arena arena;
    struct planner_broker brokers[BROKERS_MAX];
    struct planner_partition partitions[PARTITIONS_MAX];
    struct planner_input in;
    int racks, factor;
};

struct loads {
    int64_t replicas[BROKERS_MAX], leaders[BROKERS_MAX], bytes[BROKERS_MAX];
};

static void expect(const struct world *w, bool holds, const char *what)
{
    if (!holds)
        fail_msg("seed %llu (%d brokers, %d racks, %d partitions, factor %d): %s",
                 (unsigned long long)w->seed, w->in.brokers_count, w->racks, w->in.partitions_count,
                 w->factor, what);
}
#define EXPECT(w, condition) expect(w, condition, #condition)

static int between(struct world *w, int low, int high)
{
    return low + (int)(cluster_random(&w->random) % (uint64_t)(high - low + 1));
}

static void add_brokers(struct world *w, int count)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    for (int i = 0; i < count; i++) {
        int id = w->in.brokers_count++;
        w->brokers[id] = (struct planner_broker){
            .id = id, .rack = w->racks > 1 ? slice_str(names[id % w->racks]) : SLICE_NULL};
    }
}

// Equal partitions on random brokers, whatever their racks.
static void scatter(struct world *w, int partitions, int topic_size)
{
    for (int i = 0; i < partitions; i++) {
        struct broker_list replicas = broker_list_create(&w->arena, w->factor);
        while (replicas.count < w->factor) {
            broker_id id = between(w, 0, w->in.brokers_count - 1);
            if (!broker_list_has(replicas, id))
                replicas.ids[replicas.count++] = id;
        }
        w->partitions[w->in.partitions_count++] = (struct planner_partition){
            .topic = i / topic_size, .size = GB, .replicas = replicas, .isr = replicas};
    }
}

static void begin(struct world *w, uint64_t seed, int racks, int factor, int brokers)
{
    arena_fini(&w->arena);
    *w = (struct world){.random.seed = seed,
                        .seed = seed,
                        .racks = racks,
                        .factor = factor,
                        .in = {.brokers = w->brokers, .partitions = w->partitions}};
    add_brokers(w, brokers);
}

static void begin_random(struct world *w, uint64_t seed, int racks_max)
{
    begin(w, seed, 1, 1, 0);
    w->racks = between(w, 1, racks_max);
    w->factor = between(w, 1, 4);
    add_brokers(w, between(w, w->factor + 1, 10));
    int partitions = between(w, 1, PARTITIONS_MAX);
    scatter(w, partitions, between(w, 1, 50));
}

static struct loads loads_of(const struct world *w)
{
    struct loads l = {0};
    for (const struct planner_partition *p = w->partitions; p < w->partitions + w->in.partitions_count; p++) {
        l.leaders[p->replicas.ids[0]]++;
        for (int i = 0; i < p->replicas.count; i++) {
            l.replicas[p->replicas.ids[i]]++;
            l.bytes[p->replicas.ids[i]] += p->size;
        }
    }
    return l;
}

// Highest minus lowest value of the open brokers first, first + stride, ...
static int64_t range_of(const struct world *w, const int64_t *values, int first, int stride)
{
    int64_t low = INT64_MAX, high = 0;
    for (int b = first; b < w->in.brokers_count; b += stride) {
        if (w->brokers[b].role != PLANNER_OPEN)
            continue;
        low = values[b] < low ? values[b] : low;
        high = values[b] > high ? values[b] : high;
    }
    return high - low;
}

// No plan can bring these brokers within one of each other with fewer copies.
static int64_t fewest_copies(const struct world *w, const int64_t *replicas, int first, int stride)
{
    int64_t total = 0, count = 0, lacking = 0, surplus = 0;
    for (int b = first; b < w->in.brokers_count; b += stride, count++)
        total += replicas[b];
    for (int b = first; count > 0 && b < w->in.brokers_count; b += stride) {
        lacking += replicas[b] < total / count ? total / count - replicas[b] : 0;
        surplus += replicas[b] > total / count + 1 ? replicas[b] - total / count - 1 : 0;
    }
    return lacking > surplus ? lacking : surplus;
}

static int racks_of(const struct world *w, struct broker_list replicas)
{
    unsigned racks = 0;
    for (int i = 0; i < replicas.count; i++)
        racks |= 1u << (replicas.ids[i] % w->racks);
    return __builtin_popcount(racks);
}

// Plans, checks what holds for every plan, and applies it. Returns the replicas copied; -1 if it is
// infeasible.
static int64_t carry_out(struct world *w, enum planner_scope scope)
{
    w->in.scope = scope;
    bool feasible = planner_run(&w->in, &w->arena);
    int64_t copies = 0;
    for (struct planner_partition *p = w->partitions; p < w->partitions + w->in.partitions_count; p++) {
        bool planned = p->obstacle == PLANNER_FEASIBLE;
        EXPECT(w, planned ? p->target.count == (p->factor ? p->factor : p->replicas.count)
                          : !feasible && broker_list_equal(p->target, p->replicas));
        int racks = racks_of(w, p->target);
        EXPECT(w, racks >= racks_of(w, p->replicas) || racks == p->target.count || w->in.allow_fewer_racks);
        for (int i = 0; planned && i < p->target.count; i++) {
            enum planner_role role = w->brokers[p->target.ids[i]].role;
            EXPECT(w, !broker_list_has(broker_list_of(p->target.ids, i), p->target.ids[i]));
            EXPECT(w, role == PLANNER_OPEN ||
                          (role == PLANNER_FROZEN && broker_list_has(p->replicas, p->target.ids[i])));
        }
        copies += broker_list_missing(p->target, p->replicas);
        p->replicas = p->isr = p->target;
    }
    return feasible ? copies : -1;
}

static void expect_empty_plan(struct world *w)
{
    w->in.scope = PLANNER_REBALANCE;
    EXPECT(w, planner_run(&w->in, &w->arena));
    for (int i = 0; i < w->in.partitions_count; i++)
        EXPECT(w, broker_list_equal(w->partitions[i].replicas, w->partitions[i].target));
}

static void without_racks_brokers_end_within_one_by_the_fewest_copies(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 1);
        add_brokers(w, between(w, 0, 5));
        struct loads before = loads_of(w);
        EXPECT(w, carry_out(w, PLANNER_REBALANCE) == fewest_copies(w, before.replicas, 0, 1));
        struct loads after = loads_of(w);
        EXPECT(w, range_of(w, after.replicas, 0, 1) <= 1);
        EXPECT(w, range_of(w, after.leaders, 0, 1) <= 1);
        expect_empty_plan(w);
    }
}

static void with_racks_new_brokers_are_filled_within_ten_percent_of_the_fewest_copies(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        int racks = 2 + (int)(seed % 4);
        begin(w, seed, racks, 1 + (int)(seed / 4 % (uint64_t)racks), racks);
        add_brokers(w, between(w, 0, 5));
        scatter(w, between(w, 1, PARTITIONS_MAX), 30);
        carry_out(w, PLANNER_REBALANCE);
        add_brokers(w, between(w, 1, 5));
        struct loads before = loads_of(w);
        int64_t copies = carry_out(w, PLANNER_REBALANCE), least = 0, gained = 0;
        struct loads after = loads_of(w);
        for (int rack = 0; rack < racks; rack++) {
            EXPECT(w, range_of(w, after.replicas, rack, racks) <= 1);
            least += fewest_copies(w, before.replicas, rack, racks);
        }
        for (int b = 0; b < w->in.brokers_count; b++)
            gained += after.replicas[b] > before.replicas[b] ? after.replicas[b] - before.replicas[b] : 0;
        if (w->factor < racks) // replicas can change racks, so the bound for each rack does not apply
            least = range_of(w, after.replicas, 0, 1) <= 1 ? fewest_copies(w, before.replicas, 0, 1) : gained;
        EXPECT(w, copies * 10 <= least * 11);
        for (int i = 0; i < w->in.partitions_count; i++)
            EXPECT(w, racks_of(w, w->partitions[i].replicas) == w->factor);
    }
}

static void any_cluster_is_balanced_after_one_plan(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 5);
        add_brokers(w, between(w, 0, 3));
        for (int i = 0; i < w->in.partitions_count; i++)
            w->partitions[i].size = 1LL << between(w, 0, 36);
        w->brokers[0].role = (enum planner_role)between(w, PLANNER_OPEN, PLANNER_DRAINING);
        if (carry_out(w, PLANNER_REBALANCE) >= 0)
            expect_empty_plan(w);
    }
}

static void a_drain_copies_only_the_replicas_of_the_broker(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 5);
        w->brokers[0].role = PLANNER_DRAINING;
        int64_t held = loads_of(w).replicas[0], copies = carry_out(w, PLANNER_REQUIRED);
        bool last_of_its_rack = w->in.brokers_count <= w->racks;
        EXPECT(w, copies == held || (copies < 0 && last_of_its_rack));
    }
}

static void a_balanced_cluster_stays_balanced_when_it_shrinks(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 1);
        carry_out(w, PLANNER_REBALANCE);
        w->brokers[1].role = PLANNER_DRAINING;
        EXPECT(w, carry_out(w, PLANNER_KEEP_BALANCE) >= 0);
        struct loads after = loads_of(w);
        EXPECT(w, range_of(w, after.replicas, 0, 1) <= 1 && range_of(w, after.leaders, 0, 1) <= 1);
    }
}

static void too_few_brokers_or_racks_stop_a_drain(void **state)
{
    struct world *w = *state;
    begin(w, 1, 3, 3, 3);
    scatter(w, 6, 6);
    w->brokers[2].role = PLANNER_DRAINING;
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) < 0 && w->partitions[0].obstacle == PLANNER_TOO_FEW_BROKERS);
    add_brokers(w, 1);
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) < 0 && w->partitions[0].obstacle == PLANNER_TOO_FEW_RACKS);
    w->in.allow_fewer_racks = true;
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) == 6);
}

static void a_change_of_factor_copies_only_the_additional_replicas(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 5);
        int factor = between(w, 1, w->in.brokers_count), more = factor > w->factor ? factor - w->factor : 0;
        for (int i = 0; i < w->in.partitions_count; i++)
            w->partitions[i].factor = factor;
        EXPECT(w, carry_out(w, PLANNER_REQUIRED) == (int64_t)more * w->in.partitions_count);
    }
}

static void a_shrinking_partition_keeps_its_in_sync_replica(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 3, 3);
    scatter(w, 9, 9);
    const broker_id in_sync = 2;
    for (int i = 0; i < 9; i++) {
        w->partitions[i].factor = 1;
        w->partitions[i].isr = broker_list_of(&in_sync, 1);
    }
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) == 0 && loads_of(w).replicas[2] == 9);
}

static void large_partitions_on_one_broker_are_swapped_for_small_ones(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 1, 4);
    scatter(w, 80, 1);
    carry_out(w, PLANNER_REBALANCE);
    for (int i = 0; i < 80; i++)
        w->partitions[i].size = w->partitions[i].replicas.ids[0] == 0 ? 100 * GB : GB;
    EXPECT(w, carry_out(w, PLANNER_REBALANCE) == 30);
    struct loads after = loads_of(w);
    EXPECT(w, range_of(w, after.replicas, 0, 1) == 0 && range_of(w, after.bytes, 0, 1) == 0);
}

static void a_new_broker_gets_its_share_of_every_topic(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 3, 3);
    scatter(w, 96, 24);
    add_brokers(w, 1);
    carry_out(w, PLANNER_REBALANCE);
    for (int topic = 0; topic < 4; topic++) {
        int replicas = 0, leaders = 0;
        for (int i = 24 * topic; i < 24 * (topic + 1); i++) {
            replicas += broker_list_has(w->partitions[i].replicas, 3);
            leaders += w->partitions[i].replicas.ids[0] == 3;
        }
        assert_in_range(replicas, 17, 19);
        assert_in_range(leaders, 5, 7);
    }
}

static void set_disks(struct world *w, int broker, int64_t capacity, int64_t room)
{
    w->brokers[broker].capacity = capacity;
    w->brokers[broker].room = room;
}

static void one_obstacle_does_not_stop_the_rest_of_a_drain(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 3, 3);
    scatter(w, 2, 2);
    w->factor = 2;
    scatter(w, 12, 12);
    w->brokers[0].role = PLANNER_DRAINING;
    EXPECT(w, carry_out(w, PLANNER_KEEP_BALANCE) < 0 && loads_of(w).replicas[0] == 2);
}

static void brokers_are_filled_in_proportion_to_their_disks(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 2, 3);
    scatter(w, 130, 130);
    add_brokers(w, 1);
    for (int b = 0; b < 4; b++)
        set_disks(w, b, b < 3 ? 400 * GB : 100 * GB, 75 * GB);
    carry_out(w, PLANNER_REBALANCE);
    assert_int_equal(loads_of(w).replicas[3], 20);
    expect_empty_plan(w);
}

static void no_plan_copies_more_to_a_broker_than_it_has_room_for(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        begin_random(w, seed, 3);
        add_brokers(w, between(w, 0, 3));
        for (int b = 0; b < w->in.brokers_count; b++)
            set_disks(w, b, between(w, 100, 400) * GB, between(w, -5, 40) * GB);
        for (int i = 0; i < w->in.partitions_count; i++)
            w->partitions[i].size = between(w, 0, 9) * GB;
        w->brokers[0].role = (enum planner_role)between(w, PLANNER_OPEN, PLANNER_DRAINING);
        w->in.scope = PLANNER_REBALANCE;
        (void)planner_run(&w->in, &w->arena);
        int64_t copied[BROKERS_MAX] = {0};
        for (const struct planner_partition *p = w->partitions; p < w->partitions + w->in.partitions_count;
             p++)
            for (int i = 0; i < p->target.count; i++)
                copied[p->target.ids[i]] += broker_list_has(p->replicas, p->target.ids[i]) ? 0 : p->size;
        for (int b = 0; b < w->in.brokers_count; b++)
            EXPECT(w, copied[b] == 0 || copied[b] <= w->brokers[b].room);
    }
}

static void only_a_required_copy_takes_the_reserve(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 1, 1);
    scatter(w, 6, 6);
    add_brokers(w, 1);
    set_disks(w, 0, 100 * GB, 0);
    set_disks(w, 1, 100 * GB, GB);
    w->brokers[1].reserve = 2 * GB;
    EXPECT(w, carry_out(w, PLANNER_REBALANCE) == 1);
    w->brokers[0].role = PLANNER_DRAINING;
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) < 0 && loads_of(w).replicas[0] == 2);
    EXPECT(w, w->partitions[5].obstacle == PLANNER_NO_ROOM || w->partitions[4].obstacle == PLANNER_NO_ROOM);
}

static void a_rebalance_spreads_hot_leaders_and_keeps_the_counts_even(void **state)
{
    struct world *w = *state;
    begin(w, 1, 1, 4, 4);
    scatter(w, 16, 1);
    carry_out(w, PLANNER_REBALANCE);
    for (int i = 0; i < 16; i++)
        w->partitions[i].traffic = w->partitions[i].replicas.ids[0] == 0 ? 10000000 : 1000;
    EXPECT(w, carry_out(w, PLANNER_REBALANCE) == 0);
    int hot[4] = {0};
    for (int i = 0; i < 16; i++)
        hot[w->partitions[i].replicas.ids[0]] += w->partitions[i].traffic > 1000;
    struct loads after = loads_of(w);
    EXPECT(w, hot[0] == 1 && hot[1] == 1 && hot[2] == 1 && range_of(w, after.leaders, 0, 1) == 0);
    expect_empty_plan(w);
}

static void after_a_rebalance_no_broker_inherits_over_half_of_anothers_leaders(void **state)
{
    struct world *w = *state;
    for (uint64_t seed = 0; seed < 60; seed++) {
        begin(w, seed, seed % 2 ? 3 : 1, 3, 3);
        scatter(w, 240, seed % 3 ? 60 : 1);
        for (int i = 0; seed % 5 && i < 240; i++)
            w->partitions[i].size += between(w, 0, 1000) * (GB / 1000);
        add_brokers(w, 3 * between(w, 1, 3));
        carry_out(w, PLANNER_REBALANCE);
        int inherited[BROKERS_MAX][BROKERS_MAX] = {0};
        for (const struct planner_partition *p = w->partitions; p < w->partitions + 240; p++)
            EXPECT(w, ++inherited[p->replicas.ids[0]][p->replicas.ids[1]] <= 120 / w->in.brokers_count);
    }
}

static void small_replicas_leave_the_only_room_for_a_large_one(void **state)
{
    struct world *w = *state;
    begin(w, 0, 1, 1, 1);
    scatter(w, 3, 3);
    add_brokers(w, 2);
    w->partitions[2].size = 5 * GB;
    w->brokers[0].role = PLANNER_DRAINING;
    w->brokers[1] = (struct planner_broker){.id = 1, .capacity = 100 * GB, .room = 5 * GB};
    w->brokers[2] =
        (struct planner_broker){.id = 2, .capacity = 100 * GB, .room = 9 * GB, .copy_max = 3 * GB};
    EXPECT(w, carry_out(w, PLANNER_REQUIRED) == 3);
    EXPECT(w, w->partitions[2].replicas.ids[0] == 1);
}

TEST_GROUP("planner")
{
    static struct world w;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(without_racks_brokers_end_within_one_by_the_fewest_copies, &w),
        cmocka_unit_test_prestate(with_racks_new_brokers_are_filled_within_ten_percent_of_the_fewest_copies,
                                  &w),
        cmocka_unit_test_prestate(any_cluster_is_balanced_after_one_plan, &w),
        cmocka_unit_test_prestate(a_drain_copies_only_the_replicas_of_the_broker, &w),
        cmocka_unit_test_prestate(a_balanced_cluster_stays_balanced_when_it_shrinks, &w),
        cmocka_unit_test_prestate(too_few_brokers_or_racks_stop_a_drain, &w),
        cmocka_unit_test_prestate(a_change_of_factor_copies_only_the_additional_replicas, &w),
        cmocka_unit_test_prestate(a_shrinking_partition_keeps_its_in_sync_replica, &w),
        cmocka_unit_test_prestate(large_partitions_on_one_broker_are_swapped_for_small_ones, &w),
        cmocka_unit_test_prestate(a_new_broker_gets_its_share_of_every_topic, &w),
        cmocka_unit_test_prestate(one_obstacle_does_not_stop_the_rest_of_a_drain, &w),
        cmocka_unit_test_prestate(brokers_are_filled_in_proportion_to_their_disks, &w),
        cmocka_unit_test_prestate(no_plan_copies_more_to_a_broker_than_it_has_room_for, &w),
        cmocka_unit_test_prestate(only_a_required_copy_takes_the_reserve, &w),
        cmocka_unit_test_prestate(after_a_rebalance_no_broker_inherits_over_half_of_anothers_leaders, &w),
        cmocka_unit_test_prestate(small_replicas_leave_the_only_room_for_a_large_one, &w),
        cmocka_unit_test_prestate(a_rebalance_spreads_hot_leaders_and_keeps_the_counts_even, &w),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_fini(&w.arena);
    return failed;
}
