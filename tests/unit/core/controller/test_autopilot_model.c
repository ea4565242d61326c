// SPDX-License-Identifier: Apache-2.0
// Seeded months of outages, maintenance, filling disks and operators' plans, with four properties:
//
//   1. whatever a simple search can heal is healed within a bound;
//   2. a cluster whose brokers all return ends as evenly spread as it began;
//   3. no intent is undone;
//   4. the bytes copied stay within twice the least needed.
//
// KRAFT_MODEL_SEEDS=N runs more seeds than the default.
#include <stdlib.h>

#include "tests/unit/core/controller/flight.h"
#include "tests/unit/test_group.h"

#define SEEDS 12
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define RUN_S (90 * DAY)
#define TIMEOUT (15 * MINUTE)
#define HEALING_BOUND (TIMEOUT + 45 * MINUTE) // a broker's replicas take half an hour at the lowest throttle
#define CALM_S (3 * HOUR)                     // two rests, and the copies around them
#define STANDING_RATE 30000000
#define PARTITIONS 24
#define FACTOR 3
#define CAPACITY (150 * GB)

struct world {
    struct flight f;
    uint64_t seed;
    broker_id brokers; // the last id
    int racks;
    bool throttled; // an operator has a standing limit

    // Of the episode.
    broker_id start[PARTITIONS][FACTOR];   // the placement before it
    broker_id chosen[PARTITIONS][FACTOR];  // by the operator in it; 0 none
    broker_id emptied;                     // 0 none
    bool is_empty;                         // its replicas have left
    int64_t least;                         // bytes that have to be copied
    int64_t healable_s[PARTITIONS][NODES]; // for so long the search has found a place for a missing replica
    int64_t healed;                        // brokers whose replicas were all replaced, in the whole run
};

#define check(w, condition, ...)                                                                             \
    do {                                                                                                     \
        if (!(condition)) {                                                                                  \
            describe(w);                                                                                     \
            fail_msg(__VA_ARGS__);                                                                           \
        }                                                                                                    \
    } while (0)

static void describe(const struct world *w)
{
    print_error("seed %llu, second %lld\n", (unsigned long long)w->seed, (long long)w->f.seconds);
    const struct image_config *history = private_state_section(w->f.k.img, PRIVATE_HISTORY);
    for (int32_t i = 0; i < history->entries_count; i++)
        print_error("  " SLICE_FMT "\n", SLICE_ARG(history->entries[i].value));
    for (partition_id i = 0; i < PARTITIONS; i++) {
        const struct image_partition *p = cluster_part(&w->f.k, "t", i);
        print_error("  t-%d:", i);
        for (int32_t k = 0; k < p->replicas_count; k++)
            print_error(" %d%s", partition_replicas(p)[k],
                        partition_in_isr(p, partition_replicas(p)[k]) ? "" : "?");
        print_error(i % 6 == 5 ? "\n" : ",");
    }
    for (int32_t i = 0; i < w->f.last.waits_count; i++)
        print_error("  waits: " SLICE_FMT "\n", SLICE_ARG(w->f.last.waits[i].message));
}

static int64_t between(struct world *w, int64_t low, int64_t high)
{
    return low + (int64_t)(cluster_random(&w->f.k) % (uint64_t)(high - low + 1));
}

static bool chance(struct world *w, int percent)
{
    return between(w, 1, 100) <= percent;
}

static const struct image_partition *part(const struct world *w, partition_id index)
{
    return topic_partition(flight_topic(&w->f), index);
}

static bool is_up(const struct world *w, broker_id id)
{
    return image_broker_active(image_broker(w->f.k.img, id));
}

static int64_t replicas_on(const struct world *w, broker_id id)
{
    return image_set_count(w->f.k.img, IMAGE_SET_REPLICA, id);
}

static int64_t stored_on(const struct world *w, broker_id id)
{
    return flight_used(&w->f, id) - w->f.brokers[id].foreign;
}

static bool share_rack(const struct world *w, broker_id a, broker_id b)
{
    return w->racks > 0 && a % w->racks == b % w->racks;
}

// Whether `taker` could stand in for `giver` without costing the partition a rack.
static bool can_stand_in(const struct world *w, partition_id index, broker_id giver, broker_id taker)
{
    return is_up(w, taker) && taker != w->emptied && !partition_has_replica(part(w, index), taker) &&
           (w->racks == 0 || share_rack(w, giver, taker));
}

// ---- the properties ----

static bool is_held(const struct world *w)
{
    int missed = 0, all = 0;
    for (broker_id id = 1; id <= w->brokers; id++) {
        bool is_missed = !is_up(w, id) && replicas_on(w, id) > 0, rack_is_up = w->racks == 0;
        for (broker_id other = 1; other <= w->brokers; other++)
            rack_is_up = rack_is_up || (is_up(w, other) && share_rack(w, id, other));
        if (is_missed && !rack_is_up)
            return true;
        missed += is_missed;
        all += is_missed || is_up(w, id);
    }
    return 3 * missed > all;
}

// Whether the partition misses its replica on `lost`, and another broker has room for it.
static bool is_healable(const struct world *w, partition_id index, broker_id lost)
{
    const struct image_partition *p = part(w, index);
    if (is_up(w, lost) || p->leader == LEADER_NONE || !partition_has_replica(p, lost) ||
        broker_list_has(PARTITION_LIST(p, adding), lost))
        return false;
    for (broker_id taker = 1; taker <= w->brokers; taker++) {
        bool copies = broker_list_has(PARTITION_LIST(p, adding), taker);
        if (copies && is_up(w, taker) && !partition_in_isr(p, taker))
            return true;
        if (can_stand_in(w, index, lost, taker) &&
            flight_used(&w->f, taker) + w->f.parts[index].size <= CAPACITY / 100 * 90)
            return true;
    }
    return false;
}

static void check_healing(struct world *w, int64_t step_s)
{
    bool held = is_held(w);
    for (partition_id i = 0; i < PARTITIONS; i++) {
        for (broker_id id = 1; id <= w->brokers; id++) {
            w->healable_s[i][id] = !held && is_healable(w, i, id) ? w->healable_s[i][id] + step_s : 0;
            check(w, w->healable_s[i][id] <= HEALING_BOUND, "t-%d could be healed of broker %d", i, id);
        }
    }
}

static void check_intent(struct world *w)
{
    w->is_empty = w->is_empty || (w->emptied && replicas_on(w, w->emptied) == 0);
    check(w, !w->is_empty || replicas_on(w, w->emptied) == 0, "broker %d is refilled", w->emptied);
    bool operators_plan = controller_plan_active(w->f.k.img) && !autopilot_sole_goal(w->f.k.img);
    for (broker_id id = 1; w->throttled && !operators_plan && id <= w->brokers; id++)
        check(w, throttle_rate_between(w->f.k.img, id, id) <= STANDING_RATE, "the throttle of %d is lifted",
              id);
}

static int64_t spread(const struct world *w)
{
    int64_t least = INT64_MAX, most = 0;
    for (broker_id id = 1; id <= w->brokers; id++) {
        least = replicas_on(w, id) < least ? replicas_on(w, id) : least;
        most = replicas_on(w, id) > most ? replicas_on(w, id) : most;
    }
    return most - least;
}

static int64_t copied(const struct world *w)
{
    int64_t bytes = 0;
    for (broker_id id = 1; id <= w->brokers; id++)
        bytes += w->f.brokers[id].copied;
    return bytes;
}

// ---- time ----

// Takes short steps while something happens, and longer ones while the metadata stands still.
static void pass(struct world *w, int64_t seconds)
{
    struct flight *f = &w->f;
    int64_t step_s = 10;
    for (int64_t end = f->seconds + seconds; f->seconds < end;) {
        log_offset offset = image_offset(f->k.img);
        step_s = step_s < end - f->seconds ? step_s : end - f->seconds;
        flight_leap(f, step_s);
        check_healing(w, step_s);
        check_intent(w);
        arena_reset(&f->k.arena);
        if (chance(w, 2))
            flight_fail_over(f);
        if (image_offset(f->k.img) > offset || image_reassigning_count(f->k.img) > 0)
            step_s = 30;
        else if (step_s < 5 * MINUTE)
            step_s *= 2;
    }
}

// ---- troubles ----

static broker_id any_up(struct world *w)
{
    broker_id id;
    do
        id = (broker_id)between(w, 1, w->brokers);
    while (!is_up(w, id));
    return id;
}

// What leaves a broker has to come back, too. So does what it was about to get.
static void stop(struct world *w, broker_id id, bool for_long)
{
    for (struct image_walk walk = {0}; for_long && image_walk_next(w->f.k.img, IMAGE_SET_REPLICA, id, &walk);)
        w->least += 2 * w->f.parts[walk.index].size;
    cluster_gone(&w->f.k, id);
}

static void revive(struct world *w, broker_id id)
{
    flight_revive(&w->f, id);
    memset(w->healable_s, 0, sizeof w->healable_s); // those that left with it get more time
}

static void rolling_restart(struct world *w)
{
    for (broker_id id = 1; id <= w->brokers; id++) {
        stop(w, id, false);
        pass(w, between(w, 1, 12) * MINUTE);
        revive(w, id);
        pass(w, MINUTE);
    }
}

static void long_outage(struct world *w)
{
    broker_id id = any_up(w);
    stop(w, id, true);
    pass(w, between(w, 16, 120) * MINUTE);
    w->healed += replicas_on(w, id) == 0;
    revive(w, id);
}

static void two_deaths(struct world *w)
{
    broker_id first = any_up(w);
    stop(w, first, true);
    pass(w, between(w, 1, 30) * MINUTE);
    broker_id second = any_up(w);
    stop(w, second, true);
    pass(w, between(w, 20, 120) * MINUTE);
    revive(w, first);
    pass(w, between(w, 1, 40) * MINUTE);
    revive(w, second);
}

// A rack, or without racks half of the brokers, returns one by one within the dead timer.
static void power_cut(struct world *w)
{
    broker_id first = any_up(w), cut[NODES];
    int count = 0;
    for (broker_id id = 1; id <= w->brokers; id++)
        if (w->racks > 0 ? share_rack(w, id, first) : id <= (w->brokers + 1) / 2)
            cut[count++] = id;
    for (int i = 0; i < count; i++)
        stop(w, cut[i], w->emptied != 0); // an empty broker does not count towards the hold
    pass(w, between(w, 20, 180) * MINUTE);
    for (int i = 0; i < count; i++) {
        revive(w, cut[i]);
        pass(w, between(w, 1, 12) * MINUTE);
    }
}

static void filling_disk(struct world *w)
{
    broker_id id = any_up(w);
    int64_t percent = between(w, 78, 96), stored = stored_on(w, id);
    int64_t excess = CAPACITY / 100 * (percent - 70);
    w->f.brokers[id].foreign = CAPACITY / 100 * percent - stored;
    if (percent > 80 || image_reassigning_count(w->f.k.img) > 0)
        w->least += 2 * (excess < stored ? excess : stored);
    if (chance(w, 30))
        long_outage(w);
    pass(w, between(w, 30, 180) * MINUTE);
    w->f.brokers[id].foreign = 0;
}

// ---- the operator ----

// The partition's replicas with a stand-in for `giver`. Empty if there is none.
static struct broker_list without(struct world *w, partition_id index, broker_id giver)
{
    struct broker_list to = broker_list_copy(&w->f.k.arena, PARTITION_LIST(part(w, index), replicas));
    for (int32_t turn = 0, from = (int32_t)between(w, 0, w->brokers); turn < w->brokers; turn++) {
        broker_id taker = 1 + (from + turn) % w->brokers;
        for (int32_t i = 0; can_stand_in(w, index, giver, taker) && i < to.count; i++) {
            if (to.ids[i] != giver)
                continue;
            to.ids[i] = taker;
            w->least += w->f.parts[index].size;
            return to;
        }
    }
    return NOWHERE;
}

// With Kafka's reassignments, one by one.
static void empty_a_broker(struct world *w)
{
    broker_id id = any_up(w);
    for (partition_id i = 0; i < PARTITIONS; i++)
        if (partition_has_replica(part(w, i), id))
            flight_reassign(&w->f, i, without(w, i, id));
    w->emptied = id;
    pass(w, between(w, 1, 30) * MINUTE);
}

// One at a time, so that the trouble meets running and pending moves.
static void start_a_plan(struct world *w)
{
    struct kp_alter_move_plan_request_move moves[PARTITIONS];
    struct kp_alter_move_plan_request in = {.goal = SLICE_LIT("mine"),
                                            .throttle = chance(w, 50) ? 20000000 : 0,
                                            .concurrency = 1,
                                            .moves = moves};
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct broker_list from = PARTITION_LIST(part(w, i), replicas);
        struct broker_list to = chance(w, 30) ? without(w, i, from.ids[between(w, 0, FACTOR - 1)]) : NOWHERE;
        if (to.count == 0)
            continue;
        moves[in.moves_count] = (struct kp_alter_move_plan_request_move){
            .topic_id = topic_id(flight_topic(&w->f)), .partition_index = i, .size = w->f.parts[i].size};
        BROKER_LIST_STORE(&moves[in.moves_count], from, from);
        BROKER_LIST_STORE(&moves[in.moves_count], to, to);
        in.moves_count++;
        memcpy(w->chosen[i], to.ids, sizeof w->chosen[i]);
    }
    assert_int_equal(flight_alter_plan(&w->f, in), KE_NONE);
    if (chance(w, 30))
        assert_int_equal(flight_steer(&w->f, MOVE_PLAN_PAUSE), KE_NONE);
    pass(w, between(w, 0, 3) * MINUTE);
}

// Each move has left the broker that it was to leave. Only a lost broker has changed its target.
static void check_plan(struct world *w, bool had_losses)
{
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct broker_list chosen = broker_list_of(w->chosen[i], FACTOR),
                           now = PARTITION_LIST(part(w, i), replicas);
        check(w, !w->chosen[i][0] || had_losses || broker_list_equal(chosen, now),
              "the move of t-%d is undone", i);
    }
    struct plan plan = plan_read(w->f.k.img);
    check(w, !plan_active(&plan), "the plan does not end");
}

// Puts the replicas back where the episode found them, and lifts all intent.
static void restore(struct world *w)
{
    w->emptied = 0;
    w->is_empty = false;
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct broker_list start = broker_list_of(w->start[i], FACTOR);
        w->least += w->f.parts[i].size * broker_list_missing(start, PARTITION_LIST(part(w, i), replicas));
        flight_reassign(&w->f, i, start);
    }
    pass(w, HOUR + 30 * MINUTE);
    for (broker_id id = 1; id <= w->brokers; id++)
        flight_release(&w->f, id);
    if (chance(w, 70))
        assert_int_equal(flight_alter(&w->f, AUTOPILOT_UNPIN, 0), KE_NONE);
}

// ---- runs ----

static void run_episode(struct world *w)
{
    static void (*const troubles[])(struct world *) = {rolling_restart, power_cut, filling_disk, long_outage,
                                                       two_deaths};
    int64_t spread_before = spread(w), copied_before = copied(w), trouble = between(w, 0, 4);
    int64_t action = between(w, 0, 4);
    w->least = 0;
    memset(w->chosen, 0, sizeof w->chosen);
    for (partition_id i = 0; i < PARTITIONS; i++)
        memcpy(w->start[i], partition_replicas(part(w, i)), sizeof w->start[i]);
    if (action == 0)
        empty_a_broker(w);
    else if (action == 1)
        start_a_plan(w);
    troubles[trouble](w);
    assert_int_equal(flight_steer(&w->f, MOVE_PLAN_RESUME), KE_NONE);
    pass(w, CALM_S);
    check_plan(w, trouble >= 2);
    check(w, !w->emptied || w->is_empty, "broker %d does not become empty", w->emptied);
    if (action <= 1)
        restore(w);
    check(w, spread(w) <= spread_before, "the counts differ by %lld, and did by %lld", (long long)spread(w),
          (long long)spread_before);
    check(w, copied(w) - copied_before <= 2 * w->least, "%lld bytes were copied where %lld were needed",
          (long long)(copied(w) - copied_before), (long long)w->least);
    flight_leap(&w->f, between(w, 1, 8) * DAY);
}

static void begin(struct world *w, uint64_t seed)
{
    *w = (struct world){.seed = seed};
    flight_init(&w->f);
    w->f.k.seed = seed;
    w->f.settings.step_ms_max = INT32_MAX;
    w->f.k.opts.min_insync_replicas = 2;
    w->racks = chance(w, 50) ? FACTOR : 0;
    w->brokers = w->racks > 0 ? 6 : (broker_id)between(w, 5, 7);
    flight_begin(&w->f, chance(w, 50) ? AUTOPILOT_HEAL : AUTOPILOT_BALANCE, w->brokers, w->racks, PARTITIONS,
                 FACTOR);
    for (broker_id id = 1; id <= w->brokers; id++)
        w->f.brokers[id].capacity = CAPACITY;
    for (partition_id i = 0; i < PARTITIONS; i++)
        w->f.parts[i].size = between(w, 10, 30) * GB / 10;
    w->throttled = chance(w, 30);
    if (w->throttled)
        flight_limit(&w->f, "", STANDING_RATE);
    pass(w, 2 * HOUR); // for the mode balance to level what the creation has left
}

static void months_of_trouble_keep_the_four_properties(void **state)
{
    static struct world w;
    const char *wanted = getenv("KRAFT_MODEL_SEEDS");
    uint64_t seeds = wanted ? strtoull(wanted, NULL, 10) : SEEDS;
    int64_t healed = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        begin(&w, seed);
        while (w.f.seconds < RUN_S)
            run_episode(&w);
        healed += w.healed;
        flight_fini(&w.f);
    }
    assert_true(healed >= (int64_t)seeds);
}

TEST_GROUP("autopilot_model")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(months_of_trouble_keep_the_four_properties)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
