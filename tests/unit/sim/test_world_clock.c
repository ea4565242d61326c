// SPDX-License-Identifier: Apache-2.0
// Pauses, clocks and timers of the simulated hosts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "tests/unit/sim/world_pair.h"
#include "tests/unit/test_group.h"

struct alarm {
    struct node_timer timer; // fires once
    struct side *side;       // on its loop
    uint64_t after_ms;       // from the start
    mono_us fired;           // in world time; 0: not yet
    mono_us mono;            // what the host's clock said then
};

static void fire(struct node_timer *t)
{
    struct alarm *a = (struct alarm *)t;
    a->fired = world_now(a->side->pair->w);
    a->mono = node_now(a->side->loop);
}

static void start_inside(void *data)
{
    struct alarm *a = data;
    a->timer.fire = fire;
    node_timer_start(a->side->loop, &a->timer, a->after_ms);
}

static void stop_inside(void *data)
{
    struct alarm *a = data;
    node_timer_stop(a->side->loop, &a->timer);
}

static void set(struct alarm *a, struct side *s, uint64_t after_ms)
{
    *a = (struct alarm){.side = s, .after_ms = after_ms};
    assert_true(world_call(world_host_node(s->host), start_inside, a));
}

static void a_timer_fires_once_in_its_time_and_not_after_a_stop(void **state)
{
    (void)state;
    struct pair p;
    struct alarm one, two;
    pair_init(&p, 1);
    mono_us start = world_now(p.w);
    set(&one, &p.a, 100);
    set(&two, &p.a, 100);
    assert_true(node_timer_running(&two.timer));
    assert_true(world_call(world_host_node(p.a.host), stop_inside, &two));
    assert_false(node_timer_running(&two.timer));
    world_run(p.w, 1000);
    assert_in_range(one.fired - start, 100000, 100100);
    assert_int_equal(two.fired, 0);
    assert_false(node_timer_running(&one.timer));
    pair_free(&p);
}

static void a_paused_process_does_nothing_and_catches_up_at_once(void **state)
{
    (void)state;
    struct pair p;
    struct alarm alarm;
    pair_init(&p, 2);
    pair_connect(&p);
    set(&alarm, &p.b, 100);
    world_pause(p.b.host);
    assert_true(world_paused(p.b.host));
    for (int i = 0; i < 10; i++) {
        side_say(&p.a, i % 2 ? "odd" : "even");
        world_run(p.w, 500);
    }
    assert_int_equal(p.b.frames, 0);
    assert_int_equal(alarm.fired, 0);
    assert_false(p.a.closed); // its kernel still answers
    mono_us resumed = world_now(p.w);
    world_resume(p.b.host);
    world_run(p.w, 1);
    assert_int_equal(p.b.frames, 10);
    assert_string_equal(p.b.got, "even odd even odd even odd even odd even odd ");
    assert_int_equal(p.b.last, resumed);
    assert_int_equal(alarm.fired, resumed);
    pair_free(&p);
}

static void a_paused_listener_takes_connections_when_it_goes_on(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 3);
    world_pause(p.b.host);
    side_dial(&p.a, "b");
    world_run(p.w, 50);
    assert_int_equal(p.a.dial_err, 0); // the kernel's backlog
    assert_non_null(p.a.conn);
    side_say(&p.a, "early");
    world_run(p.w, 50);
    assert_null(p.b.conn);
    world_resume(p.b.host);
    world_run(p.w, 50);
    assert_string_equal(p.b.got, "early ");
    pair_free(&p);
}

static void a_paused_process_can_be_killed(void **state)
{
    (void)state;
    struct pair p;
    struct alarm alarm;
    pair_init(&p, 4);
    pair_connect(&p);
    set(&alarm, &p.b, 10);
    world_pause(p.b.host);
    side_say(&p.a, "never");
    world_run(p.w, 100);
    world_crash(p.b.host, false);
    world_run(p.w, 100);
    assert_true(p.a.closed);
    side_boot(&p.b);
    assert_false(world_paused(p.b.host));
    world_run(p.w, 100);
    assert_int_equal(p.b.frames, 0);
    assert_int_equal(alarm.fired, 0);
    pair_free(&p);
}

static void the_wall_clock_jumps_and_monotonic_time_does_not(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 5);
    struct node *n = world_host_node(p.a.host);
    time_ms wall = node_wall(n);
    mono_us mono = node_clock(n);
    world_clock_jump(p.a.host, -3600000);
    assert_int_equal(node_wall(n), wall - 3600000);
    assert_int_equal(node_clock(n), mono);
    world_clock_jump(p.a.host, 2 * 3600000);
    assert_int_equal(node_wall(n), wall + 3600000);
    assert_int_equal(node_wall(world_host_node(p.b.host)), wall);
    world_run(p.w, 1000);
    assert_int_equal(node_wall(n), wall + 3601000);
    pair_free(&p);
}

static void a_clock_that_runs_fast_shortens_its_timers(void **state)
{
    (void)state;
    struct pair p;
    struct alarm fast, right;
    pair_init(&p, 6);
    world_clock_drift(p.a.host, 100000); // a tenth
    mono_us start = world_now(p.w), mono = world_host_mono(p.a.host);
    set(&fast, &p.a, 1100);
    set(&right, &p.b, 1100);
    world_run(p.w, 2000);
    assert_in_range(fast.fired - start, 1000000, 1000100);
    assert_in_range(right.fired - start, 1100000, 1100100);
    assert_int_equal(world_host_mono(p.a.host) - mono, 2200000);
    assert_int_equal(world_host_wall(p.a.host) - world_host_wall(p.b.host), 200);
    pair_free(&p);
}

static void a_clock_that_slows_down_never_fires_a_timer_early(void **state)
{
    (void)state;
    struct pair p;
    struct alarm alarm;
    pair_init(&p, 7);
    mono_us mono = world_host_mono(p.a.host), before = mono;
    set(&alarm, &p.a, 1000);
    world_run(p.w, 500);
    for (int i = 0; i < 20; i++) {
        world_clock_drift(p.a.host, i % 2 ? 300000 : -300000 - i * 1000);
        world_run(p.w, 100);
        assert_true(world_host_mono(p.a.host) >= before);
        before = world_host_mono(p.a.host);
    }
    world_run(p.w, 3000);
    assert_true(alarm.mono - mono >= 1000000);
    pair_free(&p);
}

static void a_machine_that_starts_anew_counts_from_the_beginning_and_keeps_the_date(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 8);
    world_run(p.w, 100000);
    time_ms wall = world_host_wall(p.a.host);
    world_crash(p.a.host, true);
    side_boot(&p.a);
    assert_int_equal(world_host_mono(p.a.host), 1000000);
    assert_int_equal(world_host_wall(p.a.host), wall);
    world_crash(p.b.host, false); // a process alone does not change the clock
    side_boot(&p.b);
    assert_int_equal(world_host_mono(p.b.host), world_now(p.w));
    pair_free(&p);
}

static void count_call(void *data)
{
    ++*(unsigned *)data;
}

static void callbacks_of_the_world_run_in_their_time(void **state)
{
    (void)state;
    struct pair p;
    unsigned calls = 0;
    pair_init(&p, 9);
    world_at(p.w, world_now(p.w) + 5000, count_call, &calls);
    world_at(p.w, world_now(p.w) + 50000, count_call, &calls);
    world_run(p.w, 10);
    assert_int_equal(calls, 1);
    world_run(p.w, 100);
    assert_int_equal(calls, 2);
    pair_free(&p);
}

TEST_GROUP("world_clock")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timer_fires_once_in_its_time_and_not_after_a_stop),
        cmocka_unit_test(a_paused_process_does_nothing_and_catches_up_at_once),
        cmocka_unit_test(a_paused_listener_takes_connections_when_it_goes_on),
        cmocka_unit_test(a_paused_process_can_be_killed),
        cmocka_unit_test(the_wall_clock_jumps_and_monotonic_time_does_not),
        cmocka_unit_test(a_clock_that_runs_fast_shortens_its_timers),
        cmocka_unit_test(a_clock_that_slows_down_never_fires_a_timer_early),
        cmocka_unit_test(a_machine_that_starts_anew_counts_from_the_beginning_and_keeps_the_date),
        cmocka_unit_test(callbacks_of_the_world_run_in_their_time),
    };
    return cmocka_run_group_tests_name("world clock", tests, NULL, NULL);
}
