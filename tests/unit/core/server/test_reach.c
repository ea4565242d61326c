// SPDX-License-Identifier: Apache-2.0
// Controllers behind closed ports and on full disks, in virtual time: who leads, and who is fenced.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_MS 30000 // several sessions
#define QUICK_MS 1500
#define SEEDS 6

static struct sim_node *start(struct nodes *n, uint64_t seed, unsigned brokers, bool combined)
{
    nodes_init(n, seed, 3, brokers, combined, NULL);
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, LONG_MS));
    assert_true(nodes_wait_active(n, LONG_MS));
    world_run(n->world, 2000 + 37 * seed);
    return nodes_active(n);
}

static struct sim_node *next_voter(struct sim_node *s)
{
    return nodes_get(s->all, s->id % 3 + 1);
}

static void set_port(struct sim_node *from, struct sim_node *to, enum world_port_rule rule)
{
    world_set_port(from->all->world, from->host, to->host, CONTROLLER_PORT, rule);
}

static void set_inbound(struct sim_node *to, enum world_port_rule rule)
{
    for (unsigned i = 0; i < to->all->count; i++)
        if (&to->all->node[i] != to)
            set_port(&to->all->node[i], to, rule);
}

static void fill_disk(struct sim_node *s)
{
    struct vfs_faulty *disk = world_host_disk(s->host);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 65536);
}

static leader_epoch term_of(struct sim_node *s)
{
    return quorum_term(controller_node_quorum(s->server->controller));
}

static bool has_successor(void *node)
{
    struct sim_node *s = node, *active = nodes_active(s->all);
    return active && active != s;
}

static unsigned fenced_brokers(struct nodes *n)
{
    const struct image *image = controller_node_image(nodes_active(n)->server->controller);
    unsigned count = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        count += b->fenced;
    return count;
}

static uint32_t links_known_to(struct sim_node *s, struct broken_link *links)
{
    return reach_links(s->server->reach, node_clock(s->server->node), links);
}

static void assert_no_election(struct nodes *n)
{
    leader_epoch term = term_of(nodes_active(n));
    world_run(n->world, LONG_MS);
    assert_int_equal(term_of(nodes_active(n)), term);
}

static void one_closed_link_moves_the_controller_once_and_is_known_everywhere(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct nodes n;
        struct broken_link links[REACH_LINKS_MAX];
        struct sim_node *old = start(&n, seed, 2, false), *broker = nodes_get(&n, 11);
        leader_epoch term = term_of(old);
        set_port(broker, old, seed % 2 ? WORLD_PORT_DROPS : WORLD_PORT_REFUSES);
        assert_true(world_run_until(n.world, QUICK_MS, has_successor, old));
        world_run(n.world, LONG_MS);
        assert_int_equal(term_of(old), term + 1);
        assert_int_equal(fenced_brokers(&n), 0);
        assert_int_equal(links_known_to(nodes_get(&n, 12), links), 1);
        assert_true(links[0].from == 11 && links[0].to == old->id && links[0].to_controller);
        world_heal(n.world);
        world_run(n.world, 10000);
        assert_int_equal(links_known_to(nodes_get(&n, 12), links), 0);
        nodes_free(&n);
    }
}

static void two_brokers_that_reach_only_the_controllers_are_a_broken_link_and_a_hung_one_is_not(void **state)
{
    struct nodes n;
    struct broken_link links[REACH_LINKS_MAX];
    struct sim_node *active = start(&n, 1, 3, false), *a = nodes_get(&n, 11), *b = nodes_get(&n, 12);
    world_cut(n.world, a->host, b->host, true);
    world_run(n.world, LONG_MS);
    assert_int_equal(fenced_brokers(&n), 0);
    assert_int_equal(links_known_to(active, links), 2);
    assert_true(links[0].from + links[0].to == 23 && links[1].from == links[0].to && !links[0].to_controller);
    world_heal(n.world);
    world_run(n.world, LONG_MS);
    world_pause(b->host);
    for (int second = 0; second < LONG_MS / 1000; second++) {
        assert_int_equal(links_known_to(active, links), 0);
        world_run(n.world, 1000);
    }
    nodes_free(&n);
}

static void a_broker_that_fails_while_nobody_can_fence_it_is_no_broken_link(void **state)
{
    struct nodes n;
    struct broken_link links[REACH_LINKS_MAX];
    (void)start(&n, 1, 3, false);
    for (node_id id = 1; id <= 3; id++)
        world_pause(nodes_get(&n, id)->host);
    world_power_off(nodes_get(&n, 12)->host);
    for (int second = 0; second < 2 * LONG_MS / 1000; second++) {
        if (second == LONG_MS / 1000)
            world_heal(n.world);
        world_run(n.world, 1000);
        uint32_t count = links_known_to(nodes_get(&n, 11), links);
        for (uint32_t i = 0; i < count; i++)
            assert_true(links[i].to_controller);
    }
    assert_int_equal(fenced_brokers(&n), 1);
    nodes_free(&n);
}

static bool leads(void *node)
{
    struct sim_node *s = node;
    return quorum_leader(controller_node_quorum(s->server->controller)) == s->id;
}

static void a_voter_behind_a_closed_port_follows_and_is_not_elected(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct nodes n;
        struct sim_node *old = start(&n, seed, 0, true), *closed = next_voter(old);
        set_inbound(closed, seed % 2 ? WORLD_PORT_DROPS : WORLD_PORT_REFUSES);
        world_run(n.world, 2000);
        assert_int_equal(nodes_create_topic(&n, old, "t", 1, LONG_MS), KE_NONE);
        world_run(n.world, 200);
        assert_true(node_has_topic(closed, "t"));
        if (seed % 3 == 0)
            node_end(old);
        else if (seed % 3 == 1)
            node_crash(old, false);
        else
            world_pause(old->host);
        assert_false(world_run_until(n.world, LONG_MS, leads, closed));
        assert_true(leads(next_voter(closed)));
        nodes_free(&n);
    }
}

static bool knows_it_is_fenced(void *node)
{
    struct sim_node *s = node;
    return image_broker(s->server->published, s->id)->fenced;
}

static void among_equally_bad_voters_the_role_rests_and_a_broker_learns_its_fate_from_a_standby(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct nodes n;
        (void)start(&n, seed, 3, false);
        for (node_id id = 1; id <= 3; id++)
            set_port(nodes_get(&n, 10 + id), nodes_get(&n, id),
                     seed % 2 ? WORLD_PORT_DROPS : WORLD_PORT_REFUSES);
        world_run(n.world, 4000);
        struct sim_node *broker = nodes_get(&n, 10 + nodes_active(&n)->id);
        assert_true(world_run_until(n.world, 9000, knows_it_is_fenced, broker));
        assert_no_election(&n);
        assert_int_equal(fenced_brokers(&n), 1);
        world_heal(n.world);
        world_run(n.world, 10000);
        assert_false(knows_it_is_fenced(broker));
        nodes_free(&n);
    }
}

// Every controller can be reached by one voter and one broker only.
static void a_controller_that_most_nodes_cannot_reach_fences_none_of_them(void **state)
{
    struct nodes n;
    (void)start(&n, 1, 3, false);
    for (node_id id = 1; id <= 3; id++) {
        struct sim_node *controller = nodes_get(&n, id);
        set_port(next_voter(controller), controller, WORLD_PORT_REFUSES);
        for (node_id other = 1; other <= 3; other++)
            if (other != id)
                set_port(nodes_get(&n, 10 + other), controller, WORLD_PORT_REFUSES);
    }
    world_run(n.world, 4000);
    assert_no_election(&n);
    assert_int_equal(fenced_brokers(&n), 0);
    nodes_free(&n);
}

static void a_full_disk_hands_over_while_another_voter_has_room(void **state)
{
    struct nodes n;
    struct sim_node *old = start(&n, 1, 1, false);
    fill_disk(old);
    assert_true(world_run_until(n.world, QUICK_MS, has_successor, old));
    assert_int_equal(nodes_create_topic(&n, nodes_get(&n, 11), "t", 1, LONG_MS), KE_NONE);
    for (node_id id = 1; id <= 3; id++)
        fill_disk(nodes_get(&n, id));
    world_run(n.world, QUICK_MS);
    leader_epoch term = term_of(old);
    world_run(n.world, LONG_MS);
    assert_int_equal(term_of(old), term);
    nodes_free(&n);
}

static void pauses_and_restarts_of_other_nodes_move_nothing(void **state)
{
    struct nodes n;
    struct sim_node *active = start(&n, 1, 2, false), *others[] = {next_voter(active), nodes_get(&n, 11)};
    leader_epoch term = term_of(active);
    for (uint64_t ms = 50; ms < 12000; ms += ms / 2) {
        for (unsigned i = 0; i < 2; i++) {
            world_pause(others[i]->host);
            world_run(n.world, ms);
            world_resume(others[i]->host);
            world_run(n.world, 700);
        }
        node_crash(others[1], false);
        world_run(n.world, ms);
        node_start(others[1]);
        assert_true(nodes_wait_running(&n, LONG_MS));
    }
    assert_int_equal(term_of(active), term);
    nodes_free(&n);
}

static void lost_packets_move_nothing(void **state)
{
    struct nodes n;
    struct sim_node *active = start(&n, 1, 3, false);
    for (node_id id = 11; id <= 13; id++) {
        world_set_link_loss(n.world, nodes_get(&n, id)->host, active->host, 20000);
        world_set_link_loss(n.world, active->host, nodes_get(&n, id)->host, 20000);
    }
    assert_no_election(&n);
    assert_no_election(&n);
    nodes_free(&n);
}

static void a_malformed_report_is_ignored(void **state)
{
    struct reach *r = reach_create(1, true, false, 250);
    reach_take_report(r, 2, SLICE_LIT("\0\0\0\7\0\xff\xff\xff\x7f"), 1000);
    assert_int_equal(reach_penalty(r, 2, 1000), 0);
    reach_take_report(r, 2, SLICE_LIT("\0\0\0\7\0\1\1\0"), 1000);
    assert_int_equal(reach_penalty(r, 2, 1000), 7);
    reach_free(r);
}

TEST_GROUP("reach")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_closed_link_moves_the_controller_once_and_is_known_everywhere),
        cmocka_unit_test(two_brokers_that_reach_only_the_controllers_are_a_broken_link_and_a_hung_one_is_not),
        cmocka_unit_test(a_broker_that_fails_while_nobody_can_fence_it_is_no_broken_link),
        cmocka_unit_test(a_voter_behind_a_closed_port_follows_and_is_not_elected),
        cmocka_unit_test(among_equally_bad_voters_the_role_rests_and_a_broker_learns_its_fate_from_a_standby),
        cmocka_unit_test(a_controller_that_most_nodes_cannot_reach_fences_none_of_them),
        cmocka_unit_test(a_full_disk_hands_over_while_another_voter_has_room),
        cmocka_unit_test(pauses_and_restarts_of_other_nodes_move_nothing),
        cmocka_unit_test(lost_packets_move_nothing),
        cmocka_unit_test(a_malformed_report_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
