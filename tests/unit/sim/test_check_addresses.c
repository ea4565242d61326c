// SPDX-License-Identifier: Apache-2.0
// The checker of what clients are told of brokers and controllers sees what it is for.
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

struct told {
    struct sim_address list[FIXTURE_NODES + 1];
    struct sim_addresses addresses;
};

// What node 1 says when all is as it is: all nodes, and who is active.
static struct told truth(struct check_fixture *f, bool controllers)
{
    struct told t = {.addresses = {.asked_us = world_now(f->sim.world),
                                   .controllers = controllers,
                                   .active = f->node[f->active].id,
                                   .count = FIXTURE_NODES}};
    for (unsigned i = 0; i < FIXTURE_NODES; i++)
        t.list[i] = (struct sim_address){.id = f->node[i].id,
                                         .host = slice_str(world_host_name(f->node[i].host)),
                                         .port = controllers ? SIM_CONTROLLER_PORT : SIM_BROKER_PORT};
    return t;
}

static void tell(struct check_fixture *f, struct told t)
{
    t.addresses.list = t.list;
    check_note(f, &(struct sim_note){.kind = NOTE_ADDRESSES, .node = &f->node[1], .addresses = &t.addresses});
}

static void begin(struct check_fixture *f, bool well)
{
    check_fixture_init(f, &check_addresses);
    for (unsigned i = 0; i < FIXTURE_NODES; i++)
        f->node[i].wanted = true;
    world_run(f->sim.world, 10000);
    if (well)
        check_note(f, &(struct sim_note){.kind = NOTE_WELL});
}

static void the_truth_is_fine(void **state)
{
    struct check_fixture f;
    begin(&f, true);
    tell(&f, truth(&f, false));
    tell(&f, truth(&f, true));
    check_fixture_fini(&f);
}

static void a_wrong_address_is_caught_at_any_time(void **state)
{
    struct check_fixture f;
    begin(&f, false);
    struct told host = truth(&f, true), port = truth(&f, false), twice = truth(&f, true);
    host.list[2].host = slice_str("n3");
    port.list[2].port = SIM_CONTROLLER_PORT;
    twice.list[3] = twice.list[2];
    assert_caught(&f, tell(&f, host));
    assert_caught(&f, tell(&f, port));
    assert_caught(&f, tell(&f, twice));
    check_fixture_fini(&f);
}

static void a_node_that_is_left_out_is_caught_while_all_is_well(void **state)
{
    struct check_fixture f;
    begin(&f, false);
    struct told t = truth(&f, false);
    t.addresses.count--;
    tell(&f, t);
    check_note(&f, &(struct sim_note){.kind = NOTE_WELL});
    assert_caught(&f, tell(&f, t));
    t = truth(&f, false);
    t.list[0].fenced = true;
    assert_caught(&f, tell(&f, t));
    check_down(&f, 3, CAUSE_ORDERLY);
    tell(&f, t);
    check_fixture_fini(&f);
}

static void another_active_controller_is_caught_once_all_have_heard_of_it(void **state)
{
    struct check_fixture f;
    begin(&f, true);
    struct told t = truth(&f, true);
    f.active = 2;
    f.quorum[2]->raft.current_term++;
    check_event(&f, 2);
    tell(&f, t);
    world_run(f.sim.world, 10000);
    t.addresses.asked_us = world_now(f.sim.world);
    assert_caught(&f, tell(&f, t));
    check_fixture_fini(&f);
}

TEST_GROUP("check_addresses")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_truth_is_fine),
        cmocka_unit_test(a_wrong_address_is_caught_at_any_time),
        cmocka_unit_test(a_node_that_is_left_out_is_caught_while_all_is_well),
        cmocka_unit_test(another_active_controller_is_caught_once_all_have_heard_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
