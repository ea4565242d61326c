// SPDX-License-Identifier: Apache-2.0
// Cuts, resets, delays, losses and vanished machines of the simulated network.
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

static void what_is_sent_arrives_in_order(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 1);
    pair_connect(&p);
    side_say(&p.a, "one");
    side_say(&p.a, "two");
    side_say(&p.b, "three");
    world_run(p.w, 10);
    assert_string_equal(p.b.got, "one two ");
    assert_string_equal(p.a.got, "three ");
    pair_free(&p);
}

static void bytes_wait_behind_a_cut_and_come_in_order_when_it_heals(void **state)
{
    (void)state;
    struct pair p;
    char want[256] = "";
    pair_init(&p, 2);
    pair_connect(&p);
    world_cut(p.w, p.a.host, p.b.host, true);
    for (int i = 0; i < 20; i++) {
        char text[8];
        (void)snprintf(text, sizeof text, "%d", i);
        side_say(&p.a, text);
        (void)snprintf(want + strlen(want), sizeof want - strlen(want), "%d ", i);
        world_run(p.w, 7);
    }
    assert_string_equal(p.b.got, "");
    world_heal(p.w);
    world_run(p.w, 100);
    assert_string_equal(p.b.got, want);
    assert_int_equal(node_conn_queued(p.a.conn), 0);
    pair_free(&p);
}

static void a_connection_that_cannot_send_is_given_up(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 3);
    pair_connect(&p);
    world_cut(p.w, p.a.host, p.b.host, true);
    side_say(&p.a, "lost");
    world_run(p.w, 16000);
    assert_true(p.a.closed);
    assert_int_equal(p.a.reason, ERR_TIMEOUT);
    assert_false(p.b.closed); // it has nothing to send and so hears nothing
    world_heal(p.w);
    side_say(&p.b, "into the void");
    world_run(p.w, 1000);
    assert_true(p.b.closed);
    assert_int_equal(p.b.reason, ERR_RESET);
    assert_string_equal(p.b.got, "");
    pair_free(&p);
}

static void a_one_way_cut_lets_the_other_way_through_until_nothing_is_acknowledged(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 4);
    pair_connect(&p);
    world_cut_one_way(p.w, p.b.host, p.a.host, true);
    side_say(&p.a, "heard");
    side_say(&p.b, "unheard");
    world_run(p.w, 1000);
    assert_string_equal(p.b.got, "heard ");
    assert_string_equal(p.a.got, "");
    assert_true(node_conn_queued(p.a.conn) > 0); // nobody told a
    for (int i = 0; i < 40; i++)
        side_say_bytes(&p.a, 10000);
    world_run(p.w, 1000);
    assert_in_range(p.b.frames, 5, 10); // a window's worth
    world_heal(p.w);
    world_run(p.w, 1000);
    assert_int_equal(p.b.frames, 41);
    assert_int_equal(node_conn_queued(p.a.conn), 0);
    assert_int_equal(p.a.drained, 1);
    assert_string_equal(p.a.got, "unheard ");
    pair_free(&p);
}

static void a_sender_without_acknowledgements_gives_up(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 5);
    pair_connect(&p);
    world_cut_one_way(p.w, p.b.host, p.a.host, true);
    side_say(&p.a, "heard");
    world_run(p.w, 16000);
    assert_true(p.a.closed);
    assert_int_equal(p.a.reason, ERR_TIMEOUT);
    assert_true(p.b.closed); // that way is open
    assert_int_equal(p.b.reason, ERR_RESET);
    assert_string_equal(p.b.got, "heard ");
    pair_free(&p);
}

static void a_dial_needs_both_ways(void **state)
{
    (void)state;
    for (int way = 0; way < 2; way++) {
        struct pair p;
        pair_init(&p, 6);
        if (way)
            world_cut_one_way(p.w, p.a.host, p.b.host, true);
        else
            world_cut_one_way(p.w, p.b.host, p.a.host, true);
        side_dial(&p.a, "b");
        world_run(p.w, 500);
        assert_false(p.a.dialled);
        world_run(p.w, 1000);
        assert_int_equal(p.a.dial_err, ERR_TIMEOUT);
        pair_free(&p);
    }
}

static void a_reset_ends_both_sides_and_loses_what_is_under_way(void **state)
{
    (void)state;
    unsigned lost = 0, arrived = 0;
    for (uint64_t seed = 0; seed < 16; seed++) {
        struct pair p;
        pair_init(&p, seed);
        pair_connect(&p);
        struct world_times t = {0, 3000, 0, 0, 0, 0};
        world_set_times(p.w, &t);
        side_say(&p.a, "x");
        world_reset_links(p.w, p.a.host, p.b.host);
        world_run(p.w, 100);
        assert_true(p.a.closed && p.b.closed);
        assert_int_equal(p.a.reason, ERR_RESET);
        assert_int_equal(p.b.reason, ERR_RESET);
        lost += p.b.frames == 0;
        arrived += p.b.frames == 1;
        assert_int_equal(world_conns(p.a.host), 0);
        pair_connect(&p); // and a new one can be made
        pair_free(&p);
    }
    assert_true(lost > 0);
    assert_true(arrived > 0);
}

static void a_delayed_link_lets_another_connection_overtake(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 7);
    pair_connect(&p);
    struct world_host *c = world_host_new(p.w, "c");
    struct side third = {.pair = &p, .host = c};
    side_boot(&third);
    side_dial(&third, "b"); // b has a second connection now; a's is still alive
    struct node_conn *first = p.b.conn;
    world_run(p.w, 50);
    assert_ptr_not_equal(p.b.conn, first);
    world_set_link_us(p.w, p.a.host, p.b.host, 50000, 60000);
    side_say(&p.a, "slow");
    side_say(&third, "fast");
    world_run(p.w, 100);
    assert_string_equal(p.b.got, "fast slow ");
    pair_free(&p);
}

static void lost_packets_delay_what_follows_and_lose_nothing(void **state)
{
    (void)state;
    struct pair p;
    char want[512] = "";
    pair_init(&p, 8);
    pair_connect(&p);
    world_set_link_loss(p.w, p.a.host, p.b.host, 300000);
    mono_us start = world_now(p.w);
    for (int i = 0; i < 50; i++) {
        char text[8];
        (void)snprintf(text, sizeof text, "%d", i);
        (void)snprintf(want + strlen(want), sizeof want - strlen(want), "%d ", i);
        side_say(&p.a, text);
    }
    world_run(p.w, 20000);
    assert_string_equal(p.b.got, want);
    assert_true(p.b.last - start > 200000);
    pair_free(&p);
}

static void a_process_that_dies_resets_its_connections(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 9);
    pair_connect(&p);
    world_crash(p.b.host, false);
    side_dial(&p.a, "b");
    world_run(p.w, 50);
    assert_true(p.a.closed);
    assert_int_equal(p.a.reason, ERR_RESET);
    assert_int_equal(p.a.dial_err, ERR_REFUSED);
    pair_free(&p);
}

static void a_machine_without_power_is_missed_only_by_those_who_send(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 10);
    pair_connect(&p);
    world_power_off(p.b.host);
    world_run(p.w, 60000);
    assert_false(p.a.closed);
    side_say(&p.a, "anybody?");
    world_run(p.w, 1000);
    assert_false(p.a.closed);
    side_boot(&p.b); // its kernel knows nothing of the connection
    world_run(p.w, 1000);
    assert_true(p.a.closed);
    assert_int_equal(p.a.reason, ERR_RESET);
    pair_free(&p);
}

static void a_dead_process_is_still_heard_when_the_cut_heals_a_dead_machine_is_not(void **state)
{
    (void)state;
    for (int machine = 0; machine < 2; machine++) {
        struct pair p;
        pair_init(&p, 12);
        pair_connect(&p);
        world_cut(p.w, p.a.host, p.b.host, true);
        side_say(&p.b, "late");
        world_run(p.w, 100);
        world_crash(p.b.host, machine);
        world_cut(p.w, p.a.host, p.b.host, false);
        world_run(p.w, 1000);
        assert_string_equal(p.a.got, machine ? "" : "late ");
        assert_true(p.a.closed);
        pair_free(&p);
    }
}

static void dials_to_a_machine_without_power_time_out(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 11);
    pair_connect(&p);
    world_power_off(p.b.host);
    side_say(&p.a, "anybody?");
    side_dial(&p.a, "b");
    world_run(p.w, 1200);
    assert_int_equal(p.a.dial_err, ERR_TIMEOUT);
    world_run(p.w, 16000);
    assert_true(p.a.closed);
    assert_int_equal(p.a.reason, ERR_TIMEOUT);
    world_power_on(p.b.host); // a kernel without our process
    side_dial(&p.a, "b");
    world_run(p.w, 50);
    assert_int_equal(p.a.dial_err, ERR_REFUSED);
    pair_free(&p);
}

static void pause_reading(void *data)
{
    node_conn_pause(data);
}
static void resume_reading(void *data)
{
    node_conn_resume(data);
}

static void a_reader_that_pauses_fills_its_window_and_then_the_senders(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 12);
    pair_connect(&p);
    assert_true(world_call(world_host_node(p.b.host), pause_reading, p.b.conn));
    for (int i = 0; i < 300; i++)
        side_say_bytes(&p.a, 10000);
    world_run(p.w, 1000);
    assert_int_equal(p.b.frames, 0);
    assert_true(node_conn_queued(p.a.conn) > 1000000);
    assert_true(world_call(world_host_node(p.b.host), resume_reading, p.b.conn));
    world_run(p.w, 1000);
    assert_int_equal(p.b.frames, 300);
    assert_int_equal(node_conn_queued(p.a.conn), 0);
    assert_int_equal(p.a.drained, 1);
    pair_free(&p);
}

static void close_inside(void *data)
{
    node_conn_close(data, true);
}

static void connections_that_are_over_are_given_back(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 13);
    for (int i = 0; i < 1000; i++) {
        pair_connect(&p);
        side_say(&p.a, "x");
        assert_true(world_call(world_host_node(p.a.host), close_inside, p.a.conn));
        world_run(p.w, 10);
        assert_int_equal(world_conns(p.a.host), 0);
        assert_int_equal(world_conns(p.b.host), 0);
    }
    assert_int_equal(p.b.frames, 1000);
    assert_int_equal(p.b.reason, 0);
    pair_free(&p);
}

struct seen {
    char text[512];
    struct pair *p;
};

static void see(void *data, struct world_host *from, struct world_host *to, uint64_t conn,
                const uint8_t *bytes, size_t len)
{
    struct seen *s = data;
    struct world_conn_info info = world_conn(s->p->w, conn);
    assert_ptr_equal(info.dialer, s->p->a.host);
    assert_int_equal(info.port, PAIR_PORT);
    (void)snprintf(s->text + strlen(s->text), sizeof s->text - strlen(s->text), "%s>%s:%.*s ",
                   world_host_name(from), world_host_name(to), (int)(len - 4), (const char *)bytes + 4);
}

static void an_observer_sees_what_is_sent_before_it_leaves(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, 14);
    pair_connect(&p);
    struct seen s = {.p = &p};
    world_set_send_observer(p.w, see, &s);
    side_say(&p.a, "hello");
    side_say(&p.b, "you");
    assert_string_equal(s.text, "a>b:hello b>a:you ");
    pair_free(&p);
}

static void a_narrow_link_passes_bytes_at_its_rate_until_it_heals(void **state)
{
    struct pair p;
    pair_init(&p, 15);
    pair_connect(&p);
    world_host_set_link_rates(p.b.host, 10000, 0);
    for (int i = 0; i < 10; i++)
        side_say_bytes(&p.a, 10000);
    world_run(p.w, 3500);
    assert_int_equal(p.b.frames, 3);
    world_heal(p.w);
    world_run(p.w, 100);
    assert_int_equal(p.b.frames, 10);
    pair_free(&p);
}

static void only_a_known_name_is_dialled_without_lookups(void **state)
{
    struct pair p;
    pair_init(&p, 16);
    world_host_fail_lookups(p.a.host, true);
    side_dial(&p.a, "b");
    world_run(p.w, 100);
    assert_int_equal(p.a.dial_err, ERR_RESOLVE);
    world_heal(p.w);
    world_keep_name(p.a.loop, "b");
    world_host_fail_lookups(p.a.host, true);
    side_dial(&p.a, "b");
    world_run(p.w, 100);
    assert_non_null(p.a.conn);
    pair_free(&p);
}

TEST_GROUP("world_network")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_sent_arrives_in_order),
        cmocka_unit_test(bytes_wait_behind_a_cut_and_come_in_order_when_it_heals),
        cmocka_unit_test(a_connection_that_cannot_send_is_given_up),
        cmocka_unit_test(a_one_way_cut_lets_the_other_way_through_until_nothing_is_acknowledged),
        cmocka_unit_test(a_sender_without_acknowledgements_gives_up),
        cmocka_unit_test(a_dial_needs_both_ways),
        cmocka_unit_test(a_narrow_link_passes_bytes_at_its_rate_until_it_heals),
        cmocka_unit_test(only_a_known_name_is_dialled_without_lookups),
        cmocka_unit_test(a_reset_ends_both_sides_and_loses_what_is_under_way),
        cmocka_unit_test(a_delayed_link_lets_another_connection_overtake),
        cmocka_unit_test(lost_packets_delay_what_follows_and_lose_nothing),
        cmocka_unit_test(a_process_that_dies_resets_its_connections),
        cmocka_unit_test(a_machine_without_power_is_missed_only_by_those_who_send),
        cmocka_unit_test(a_dead_process_is_still_heard_when_the_cut_heals_a_dead_machine_is_not),
        cmocka_unit_test(dials_to_a_machine_without_power_time_out),
        cmocka_unit_test(a_reader_that_pauses_fills_its_window_and_then_the_senders),
        cmocka_unit_test(connections_that_are_over_are_given_back),
        cmocka_unit_test(an_observer_sees_what_is_sent_before_it_leaves),
    };
    return cmocka_run_group_tests_name("world network", tests, NULL, NULL);
}
