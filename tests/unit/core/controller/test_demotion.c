// SPDX-License-Identifier: Apache-2.0
// Who is demoted for which latency reports, and how it returns.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/controller/demotion/backlogs.h"
#include "core/controller/demotion/demotions.h"
#include "core/metadata/successor.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define BROKERS_MAX 9
#define USUAL_MS 3
#define SLOW_MS 900
#define PARTITIONS 4
#define LAG_LIMIT_MS 30000
#define MB 1000000LL

// A broker's faults.
struct machine {
    int32_t in_ms, out_ms;                 // added to the copies to it and from it
    int32_t percent;                       // of a second that slow copies to it fill; 0: all of it
    struct kp_pace_report_backlog backlog; // under each leader
    int32_t backlog_s;                     // its age
    int32_t distance_ms;
    broker_id bad_link;
    bool leads_nothing;
    bool mute; // its heartbeats are late
    struct kp_pace_report own;
};

static struct cluster k;
static struct machine machines[BROKERS_MAX + 1];
static broker_id brokers;

static void start(broker_id count)
{
    cluster_init(&k);
    cluster_brokers(&k, 1, brokers = count);
    cluster_create_on(&k, "t", (int32_t[]){1, 2, 3}, 3);
    k.sessions.latency.mode = DEMOTION_MODE_DEMOTE;
    memset(machines, 0, sizeof machines);
}

static int stop(void **state)
{
    cluster_fini(&k);
    return 0;
}

static enum demotion_state state_of(broker_id id)
{
    return demotion_of(k.img, id).state;
}

static struct controller_session *session_of(broker_id id)
{
    return controller_session_of(&k.sessions, id, image_broker(k.img, id)->epoch);
}

static int32_t wait_for(broker_id leader, broker_id follower)
{
    const struct machine *l = &machines[leader], *f = &machines[follower];
    return USUAL_MS + l->out_ms + f->in_ms + (2 * (l->distance_ms + f->distance_ms)) +
           (l->bad_link == follower || f->bad_link == leader ? SLOW_MS : 0);
}

static struct kp_pace_report_replica row_of(broker_id leader, broker_id follower)
{
    int32_t wait = wait_for(leader, follower), others = INT32_MAX;
    int32_t distance = machines[leader].distance_ms + machines[follower].distance_ms;
    for (broker_id id = 1; id <= brokers; id++)
        if (id != leader && id != follower && wait_for(leader, id) < others)
            others = wait_for(leader, id);
    int32_t percent = machines[follower].percent > 0 ? machines[follower].percent : 100;
    return (struct kp_pace_report_replica){.broker_id = follower,
                                           .demoted = broker_is_demoted(k.img, follower) &&
                                                      uuid_is_zero(demotion_of(k.img, follower).cause.dir),
                                           .partitions = PARTITIONS,
                                           .slow = PARTITIONS * wait_is_outlier(wait, others, distance),
                                           .quick = PARTITIONS * !wait_is_outlier(wait, 0, distance),
                                           .wait_ms = wait,
                                           .slow_wait_ms = wait,
                                           .held_percent = percent,
                                           .distance_ms = distance};
}

static void report(broker_id id)
{
    struct kp_pace_report_replica rows[BROKERS_MAX];
    struct kp_pace_report r = machines[id].own;
    struct kp_unknown_tags tags = {0};
    struct kp_pace_report_backlog backlogs[BROKERS_MAX];
    r.replicas = rows;
    r.backlogs = backlogs;
    r.lag_limit_ms = LAG_LIMIT_MS;
    for (broker_id follower = 1; follower <= brokers && !broker_is_demoted(k.img, id); follower++) {
        if (follower == id || machines[id].leads_nothing)
            continue;
        rows[r.replicas_count++] = row_of(id, follower);
        backlogs[r.backlogs_count] = machines[follower].backlog;
        backlogs[r.backlogs_count].broker_id = follower;
        backlogs[r.backlogs_count].age_s = machines[follower].backlog_s;
        r.backlogs_count += machines[follower].backlog.bytes > 0;
    }
    kp_tag_add_pace(&tags, &r, k.c.arena);
    (void)demotions_note_heartbeat(&k.c, session_of(id), &tags);
}

// Returns how many demotions began.
static int pass(int seconds)
{
    int began = 0;
    for (int i = 0; i < seconds; i++) {
        enum demotion_state before[BROKERS_MAX + 1] = {0};
        cluster_op(&k)->now += 1000000;
        for (struct machine *m = machines; m <= machines + brokers; m++)
            m->backlog_s = m->backlog.bytes > 0 ? m->backlog_s + 1 : 0;
        for (broker_id id = 1; id <= brokers; id++) {
            before[id] = state_of(id);
            if (!machines[id].mute)
                report(id);
        }
        if (demotions_observe(&k.c))
            demotions_decide(&k.c, &k.records);
        cluster_commit(&k);
        for (broker_id id = 1; id <= brokers; id++)
            began += (before[id] < DEMOTION_PROBATION && state_of(id) >= DEMOTION_SLOW) ||
                     (before[id] < DEMOTION_REJOINED && state_of(id) == DEMOTION_REJOINED);
    }
    return began;
}

static int seconds_until(broker_id id, enum demotion_state state)
{
    int seconds = 0;
    for (; state_of(id) != state; seconds++) {
        assert_true(seconds < 4000);
        (void)pass(1);
    }
    return seconds;
}

static void an_outlier_is_demoted_once_for_the_resource_that_is_slow(void **state)
{
    static const struct {
        struct machine fault;
        enum slow_resource resource;
    } cases[] = {
        {{.in_ms = SLOW_MS, .out_ms = SLOW_MS}, SLOW_NETWORK},
        {{.in_ms = 70}, SLOW_NETWORK},
        {{.in_ms = SLOW_MS, .own.disk_ms = 300}, SLOW_DISK},
        {{.in_ms = 90, .own = {.disk_ms = 90, .processor_ms = 90}}, SLOW_PROCESSOR},
        {{.own = {.processor_ms = 90, .stopped_percent = 75}}, SLOW_PROCESSOR},
        {{.own = {.processor_ms = 90, .stopped_percent = 75}, .distance_ms = 50, .leads_nothing = true},
         SLOW_PROCESSOR},
        {{.in_ms = 5000, .distance_ms = 30}, SLOW_NETWORK},
    };
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof *cases); i++) {
        start(i % 2 ? BROKERS_MAX : 3);
        machines[1] = cases[i / 2].fault;
        assert_int_equal(seconds_until(1, DEMOTION_SLOW), 6);
        assert_int_equal(demotion_of(k.img, 1).cause.resource, cases[i / 2].resource);
        assert_int_equal(cluster_part(&k, "t", 0)->leader, 2);
        assert_int_equal(pass(100), 0);
        assert_int_equal(state_of(1), DEMOTION_SLOW);
        cluster_fini(&k);
    }
}

static void neither_distance_nor_a_hiccup_nor_a_harmless_disk_demotes(void **state)
{
    start(3);
    machines[1].distance_ms = 80;
    machines[2].own.disk_ms = 1500;
    for (int i = 0; i < 10; i++) {
        machines[3].in_ms = 4000;
        assert_int_equal(pass(4), 0);
        machines[3].in_ms = 0;
        assert_int_equal(pass(20), 0);
    }
}

static void if_most_are_slow_nobody_is_demoted(void **state)
{
    start(3);
    machines[1].in_ms = machines[2].in_ms = SLOW_MS;
    assert_int_equal(pass(60), 0);
    assert_int_equal(session_of(2)->latency.verdict, LATENCY_MOST_ARE_SLOW);
    assert_int_equal(session_of(3)->latency.verdict, LATENCY_WELL);
    machines[3].in_ms = SLOW_MS;
    assert_int_equal(pass(60), 0);
}

static void a_slow_zone_of_three_is_demoted(void **state)
{
    start(BROKERS_MAX);
    machines[1].in_ms = machines[4].in_ms = machines[7].in_ms = SLOW_MS;
    assert_int_equal(pass(60), 3);
}

static void one_end_of_a_slow_link_is_demoted(void **state)
{
    start(3);
    machines[1].bad_link = 2;
    assert_int_equal(pass(100), 1);
    assert_int_equal(state_of(3), DEMOTION_NONE);
}

static void a_probation_grows_with_each_relapse_and_is_forgotten(void **state)
{
    static const int stages[][2] = {{10, 10}, {60, 60}, {300, 360}};
    start(3);
    for (int i = 0; i < 3; i++) {
        machines[1].in_ms = SLOW_MS;
        assert_int_equal(pass(10), 1);
        machines[1].in_ms = 0;
        assert_int_equal(seconds_until(1, DEMOTION_PROBATION), 5);
        assert_int_equal(seconds_until(1, DEMOTION_REJOINED), stages[i][0]);
        assert_int_equal(seconds_until(1, DEMOTION_RETURNED), stages[i][1]);
    }
    assert_int_equal(seconds_until(1, DEMOTION_NONE), 1800);
}

static void a_fault_that_only_a_leader_shows_is_tried_again_seldom(void **state)
{
    start(3);
    machines[1].out_ms = SLOW_MS;
    assert_int_equal(seconds_until(1, DEMOTION_REJOINED), 6);
    assert_int_equal(pass(1200), 3);
    assert_int_equal(demotion_of(k.img, 1).cause.resource, SLOW_OUTBOUND);
    assert_int_equal(state_of(1), DEMOTION_REJOINED);
}

// One partition may take its time to overload a leader. A load of many is known by its speed.
static void a_heavy_load_is_moved_only_once(void **state)
{
    for (int64_t hot = 0; hot <= 1; hot++) {
        int demotions = 0;
        start(BROKERS_MAX);
        for (int i = 0; i < 300; i++) {
            memset(machines, 0, sizeof machines);
            broker_id leader = broker_is_demoted(k.img, 1) ? cluster_part(&k, "t", 0)->leader : 1;
            int32_t ms = hot && leader != 1 && i < 13 ? 0 : SLOW_MS;
            machines[leader] = (struct machine){.in_ms = ms, .out_ms = ms, .own.hot_partition = hot};
            demotions += pass(1);
        }
        assert_int_equal(demotions, 1);
        assert_int_equal(session_of(1)->latency.verdict, LATENCY_LOAD_IS_HEAVY);
        cluster_fini(&k);
    }
}

static void a_broker_whose_heartbeats_are_late_is_demoted_but_does_not_return(void **state)
{
    start(3);
    (void)pass(1);
    machines[1] = (struct machine){.in_ms = SLOW_MS, .mute = true};
    assert_int_equal(seconds_until(1, DEMOTION_SLOW), 6);
    machines[1].in_ms = 0;
    (void)pass(60);
    assert_int_equal(state_of(1), DEMOTION_SLOW);
}

static void the_loss_of_the_only_peer_to_compare_with_is_no_recovery(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(10), 1);
    cluster_gone(&k, brokers--);
    (void)pass(60);
    assert_int_equal(state_of(1), DEMOTION_SLOW);
}

static void a_fault_that_moves_later_is_followed(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(12), 1);
    machines[2] = machines[1];
    machines[1].in_ms = 0;
    assert_int_equal(seconds_until(2, DEMOTION_SLOW), 6);
}

static void a_hang_counts_at_once_unless_the_others_begin_to_hang_too(void **state)
{
    start(3);
    machines[1].own = (struct kp_pace_report){.hang = LATENCY_HANG_NODE, .disk_ms = 5000};
    machines[2].own.disk_ms = 3000;
    assert_int_equal(pass(5), 0);
    machines[2].own.disk_ms = 1;
    assert_int_equal(seconds_until(1, DEMOTION_HUNG), 1);
}

static void a_disk_is_demoted_alone_until_the_whole_broker_is_slow(void **state)
{
    start(3);
    (void)cluster_op(&k);
    struct kp_broker_registration_change_record *r =
        &record_list_add(&k.records, METADATA_BROKER_REGISTRATION_CHANGE, 2)->body.broker_registration_change;
    struct uuid dirs[] = {uuid_number(999), image_broker(k.img, 1)->log_dirs[0]};
    r->broker_id = 1;
    r->broker_epoch = image_broker(k.img, 1)->epoch;
    r->log_dirs = dirs;
    r->log_dirs_count = 2;
    cluster_commit(&k);
    machines[1].own = (struct kp_pace_report){.hang = LATENCY_HANG_DIR, .slow_dir = dirs[0], .disk_ms = 5000};
    assert_int_equal(pass(30), 1);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 1);
    machines[1].in_ms = SLOW_MS;
    (void)pass(6);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 2);
}

static void hangs_that_are_reported_afterwards_count_from_the_second(void **state)
{
    start(3);
    for (int hangs = 0; hangs <= 2; hangs++) {
        machines[1].own.stalls = hangs;
        assert_int_equal(pass(12), hangs == 2);
    }
}

static void a_leader_hands_over_once_its_followers_have_what_it_acknowledged(void **state)
{
    start(3);
    machines[1] = (struct machine){.in_ms = SLOW_MS, .own.acks_early = true};
    assert_int_equal(pass(20), 1);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 1);
    controller_sessions_reset(&k.sessions, k.c.now);
    demotions_decide(cluster_op(&k), &k.records);
    assert_int_equal(k.records.count, 0);
    machines[1].own.acks_early = false;
    (void)pass(1);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 2);
}

static void advising_ends_automatic_demotions_but_not_maintenance(void **state)
{
    struct kp_alter_demotion_response out;
    start(BROKERS_MAX);
    controller_alter_demotion(cluster_op(&k),
                              &(struct kp_alter_demotion_request){.broker_id = 2, .demoted = true}, &out,
                              &k.records);
    cluster_commit(&k);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(10), 1);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 3);
    k.sessions.latency.mode = DEMOTION_MODE_ADVISE;
    assert_int_equal(pass(60), 0);
    assert_int_equal(state_of(1), DEMOTION_NONE);
    assert_int_equal(session_of(1)->latency.verdict, LATENCY_OUTLIER);
    assert_int_equal(state_of(2), DEMOTION_MAINTENANCE);
}

// Copies to broker `id` stall for `ms` in every third second. Returns the worst state that it had.
static enum demotion_state hiccup(broker_id id, int32_t ms, int seconds)
{
    enum demotion_state worst = DEMOTION_NONE;
    for (int i = 0; i < seconds; i++) {
        machines[id].in_ms = i % 3 == 0 ? ms : 0;
        machines[id].percent = ms / 10;
        (void)pass(1);
        worst = state_of(id) > worst ? state_of(id) : worst;
    }
    machines[id].in_ms = machines[id].percent = 0;
    return worst;
}

static void the_step_follows_the_share_of_time_and_not_the_longest_wait(void **state)
{
    static const struct {
        int32_t stall_ms;
        enum demotion_state step;
    } cases[] = {
        {50, DEMOTION_NONE}, {80, DEMOTION_REJOINED}, {600, DEMOTION_REJOINED}, {900, DEMOTION_SLOW}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        start(3);
        assert_int_equal(hiccup(1, cases[i].stall_ms, 300), cases[i].step);
        assert_int_equal(state_of(1), cases[i].step);
        assert_int_equal(demotion_of(k.img, 1).relapses, 0);
        cluster_fini(&k);
    }
}

static void the_first_step_asks_for_a_hand_over_and_ends_with_its_cause(void **state)
{
    start(3);
    assert_int_equal(hiccup(1, 80, 100), DEMOTION_REJOINED);
    const struct image_partition *p = cluster_part(&k, "t", 0);
    assert_true(p->leader == 2 || partition_successor(p) == 2);
    assert_in_range(seconds_until(1, DEMOTION_RETURNED), 10, 15);
}

static void the_second_step_follows_the_first_and_falls_back_to_it(void **state)
{
    start(3);
    assert_int_equal(hiccup(1, 80, 100), DEMOTION_REJOINED);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(seconds_until(1, DEMOTION_SLOW), 3);
    assert_int_equal(demotion_of(k.img, 1).relapses, 0);
    (void)pass(20);
    (void)hiccup(1, 80, 30);
    assert_true(hiccup(1, 80, 300) <= DEMOTION_REJOINED);
}

static void a_broker_with_hiccups_does_not_shield_a_slow_one(void **state)
{
    start(3);
    machines[1] = (struct machine){.in_ms = 60, .percent = 8};
    assert_int_equal(seconds_until(1, DEMOTION_REJOINED), 6);
    machines[2].in_ms = SLOW_MS;
    machines[1].own = (struct kp_pace_report){.processor_ms = 60, .stopped_percent = 6};
    assert_int_equal(seconds_until(2, DEMOTION_SLOW), 6);
    assert_int_equal(state_of(1), DEMOTION_REJOINED);
}

static void the_mode_leaders_takes_only_the_first_step(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(seconds_until(1, DEMOTION_SLOW), 6);
    k.sessions.latency.mode = DEMOTION_MODE_LEADERS;
    assert_int_equal(seconds_until(1, DEMOTION_REJOINED), 1);
    machines[1].own = (struct kp_pace_report){.hang = LATENCY_HANG_NODE, .disk_ms = 5000};
    assert_int_equal(pass(100), 0);
    assert_int_equal(state_of(1), DEMOTION_REJOINED);
}

static void a_broker_is_not_blamed_while_its_own_catch_up_loads_it(void **state)
{
    static const struct {
        struct kp_pace_report_backlog backlog;
        int demotions;
    } cases[] = {
        {{.bytes = 40 * MB, .copy_rate = MB, .write_rate = MB / 2, .in_sync_rate = MB}, 0},
        {{.bytes = 40 * MB, .copy_rate = MB, .write_rate = 2 * MB}, 1}, // it falls behind
        {{.bytes = 40 * MB, .copy_rate = 1000, .in_sync_rate = MB}, 1}, // a throttled move
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        start(3);
        machines[1] = (struct machine){.in_ms = SLOW_MS, .backlog = cases[i].backlog};
        assert_int_equal(pass(60), cases[i].demotions);
        assert_int_equal(session_of(1)->latency.verdict, LATENCY_WELL);
        machines[1].backlog.bytes = 0;
        assert_int_equal(pass(6), 1 - cases[i].demotions);
        cluster_fini(&k);
    }
}

static void a_small_backlog_excuses_a_broker_only_if_it_shrinks(void **state)
{
    for (int shrinks = 0; shrinks < 2; shrinks++) {
        start(3);
        machines[1] = (struct machine){.in_ms = SLOW_MS, .backlog = {.bytes = 100000, .copy_rate = 4000}};
        int demotions = 0;
        for (int second = 0; second < 10; second++) {
            demotions += pass(1);
            machines[1].backlog.bytes -= shrinks ? 4000 : 0;
        }
        assert_int_equal(demotions, !shrinks);
        cluster_fini(&k);
    }
}

static void the_backlog_tells_how_long_writes_would_stop(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(10), 1);
    const struct broker_backlog *b = &session_of(1)->latency.backlog;
    machines[1].backlog =
        (struct kp_pace_report_backlog){.bytes = 50 * MB, .needed_bytes = 20 * MB, .copy_rate = MB};
    (void)pass(20);
    assert_int_equal(state_of(1), DEMOTION_SLOW);
    assert_int_equal(b->bytes, 100 * MB);
    assert_int_equal(b->catch_up_ms / 1000, 50);
    assert_int_equal(b->stop_ms / 1000, 20);
    assert_false(backlog_is_critical(b) || !b->is_whole);
    assert_true(backlog_is_long(b));
    machines[1].backlog.needed_bytes = 31 * MB;
    (void)pass(1);
    assert_true(backlog_is_critical(b));
    controller_sessions_reset(&k.sessions, k.c.now); // the leaders tell the next controller its age
    k.sessions.latency.mode = DEMOTION_MODE_DEMOTE;
    b = &session_of(1)->latency.backlog;
    assert_false(b->is_whole);
    (void)pass(1);
    assert_true(backlog_is_critical(b));
    machines[1].backlog.write_rate = MB;
    (void)pass(1);
    assert_int_equal(b->stop_ms / 1000, 62);
}

static void a_backlog_that_is_not_copied_becomes_critical_with_its_age(void **state)
{
    start(3);
    machines[1] = (struct machine){.in_ms = SLOW_MS, .backlog = {.bytes = 100, .needed_bytes = 100}};
    (void)pass(LAG_LIMIT_MS / 1000);
    assert_false(backlog_is_critical(&session_of(1)->latency.backlog));
    (void)pass(1);
    assert_true(backlog_is_critical(&session_of(1)->latency.backlog));
}

static void a_broker_keeps_its_mark_until_it_has_copied_what_the_second_step_cost(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(10), 1);
    machines[1] = (struct machine){.backlog = {.bytes = 50 * MB, .needed_bytes = 50 * MB, .copy_rate = MB}};
    (void)pass(100);
    assert_int_equal(state_of(1), DEMOTION_REJOINED);
    controller_sessions_reset(&k.sessions, k.c.now); // the next controller knows only the mark
    k.sessions.latency.mode = DEMOTION_MODE_DEMOTE;
    (void)pass(100);
    assert_int_equal(state_of(1), DEMOTION_REJOINED);
    machines[1].backlog.bytes = 0;
    assert_in_range(seconds_until(1, DEMOTION_RETURNED), 9, 11);
}

static bool has_caught_up_after(int seconds)
{
    (void)pass(seconds);
    return demotion_has_caught_up(k.img, image_broker(k.img, 1));
}

static void the_mark_tells_whether_all_leaders_see_the_broker_caught_up(void **state)
{
    start(3);
    machines[1].in_ms = SLOW_MS;
    assert_int_equal(pass(10), 1);
    cluster_create_on(&k, "u", (int32_t[]){2, 3, 1}, 3);
    machines[1].backlog = (struct kp_pace_report_backlog){.bytes = MB / 10, .copy_rate = MB};
    assert_true(has_caught_up_after(3));
    machines[1].backlog.bytes = 2 * MB;
    assert_false(has_caught_up_after(1));
    machines[1].backlog.bytes = 0; // as when no leader counts a partition that has just moved
    assert_false(has_caught_up_after(2));
    assert_true(has_caught_up_after(1));
    machines[1].backlog = (struct kp_pace_report_backlog){.bytes = 1, .copy_rate = MB, .is_partial = true};
    assert_false(has_caught_up_after(5));
    machines[1].backlog.is_partial = false;
    assert_true(has_caught_up_after(3));
    machines[1].backlog =
        (struct kp_pace_report_backlog){.bytes = 1, .moved_bytes = 50 * MB, .copy_rate = MB};
    assert_true(has_caught_up_after(3));
    session_of(1)->missed[0] = 2; // it is cut off from that leader
    session_of(1)->missed_count = 1;
    assert_false(has_caught_up_after(1));
    assert_false(session_of(1)->latency.backlog.is_whole);
    session_of(1)->missed_count = 0;
    assert_true(has_caught_up_after(3));
    machines[2].mute = true;
    assert_false(has_caught_up_after(5));
}

TEST_GROUP("demotion")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_broker_keeps_its_mark_until_it_has_copied_what_the_second_step_cost,
                                  stop),
        cmocka_unit_test(the_step_follows_the_share_of_time_and_not_the_longest_wait),
        cmocka_unit_test_teardown(the_first_step_asks_for_a_hand_over_and_ends_with_its_cause, stop),
        cmocka_unit_test_teardown(the_second_step_follows_the_first_and_falls_back_to_it, stop),
        cmocka_unit_test_teardown(a_broker_with_hiccups_does_not_shield_a_slow_one, stop),
        cmocka_unit_test_teardown(the_mode_leaders_takes_only_the_first_step, stop),
        cmocka_unit_test(a_broker_is_not_blamed_while_its_own_catch_up_loads_it),
        cmocka_unit_test(a_small_backlog_excuses_a_broker_only_if_it_shrinks),
        cmocka_unit_test_teardown(the_backlog_tells_how_long_writes_would_stop, stop),
        cmocka_unit_test_teardown(the_mark_tells_whether_all_leaders_see_the_broker_caught_up, stop),
        cmocka_unit_test_teardown(a_backlog_that_is_not_copied_becomes_critical_with_its_age, stop),
        cmocka_unit_test_teardown(a_broker_whose_heartbeats_are_late_is_demoted_but_does_not_return, stop),
        cmocka_unit_test_teardown(the_loss_of_the_only_peer_to_compare_with_is_no_recovery, stop),
        cmocka_unit_test(an_outlier_is_demoted_once_for_the_resource_that_is_slow),
        cmocka_unit_test_teardown(neither_distance_nor_a_hiccup_nor_a_harmless_disk_demotes, stop),
        cmocka_unit_test_teardown(if_most_are_slow_nobody_is_demoted, stop),
        cmocka_unit_test_teardown(a_slow_zone_of_three_is_demoted, stop),
        cmocka_unit_test_teardown(one_end_of_a_slow_link_is_demoted, stop),
        cmocka_unit_test_teardown(a_probation_grows_with_each_relapse_and_is_forgotten, stop),
        cmocka_unit_test_teardown(a_fault_that_only_a_leader_shows_is_tried_again_seldom, stop),
        cmocka_unit_test(a_heavy_load_is_moved_only_once),
        cmocka_unit_test_teardown(a_fault_that_moves_later_is_followed, stop),
        cmocka_unit_test_teardown(a_hang_counts_at_once_unless_the_others_begin_to_hang_too, stop),
        cmocka_unit_test_teardown(a_disk_is_demoted_alone_until_the_whole_broker_is_slow, stop),
        cmocka_unit_test_teardown(hangs_that_are_reported_afterwards_count_from_the_second, stop),
        cmocka_unit_test_teardown(a_leader_hands_over_once_its_followers_have_what_it_acknowledged, stop),
        cmocka_unit_test_teardown(advising_ends_automatic_demotions_but_not_maintenance, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
