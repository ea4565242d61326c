// SPDX-License-Identifier: Apache-2.0
// A loss excuses the transactions that it touches, and no others.
#include "tests/sim/check/transactions.h"
#include "tests/sim/mirror.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

static struct check_fixture f;

static void tell(enum sim_txn_kind kind, uint32_t number, int16_t epoch)
{
    world_run(f.sim.world, 10);
    struct sim_txn e = {.kind = kind,
                        .number = number,
                        .offset = number,
                        .limit = 100,
                        .asked_us = world_now(f.sim.world),
                        .producer_epoch = epoch};
    check_note(&f, &(struct sim_note){.kind = NOTE_TXN, .txn = &e});
}

static void commit(uint32_t number, int16_t epoch)
{
    tell(TXN_BEGUN, number, epoch);
    tell(TXN_WRITTEN, number, epoch);
    tell(TXN_COMMIT_SENT, number, epoch);
    tell(TXN_COMMITTED, number, epoch);
}

// The coordinator's partition commits one record now.
static struct ledger_partition *commit_state(void)
{
    world_run(f.sim.world, 10);
    struct ledger_partition *p =
        sim_ledger_named(sim_checks_ledger(f.sim.checks), SIM_TXN_STATE_TOPIC, (struct uuid){{2}}, 0);
    p->commits = malloc(sizeof *p->commits);
    assert_non_null(p->commits);
    p->commits[0] = (struct ledger_commit){.at_ms = world_now(f.sim.world) / 1000};
    p->committed = 1;
    return p;
}

// A broker with an empty disk is elected.
static void lose(struct ledger_partition *p)
{
    p->replicas.leader = 1;
    sim_ledger_elected(sim_checks_ledger(f.sim.checks), p, 5, DAMAGE_WIPED, false);
}

static int setup(void **state)
{
    check_fixture_init(&f, &check_transactions_are_atomic);
    return 0;
}

static int teardown(void **state)
{
    check_fixture_fini(&f);
    return 0;
}

static void a_loss_of_state_excuses_only_the_transactions_that_had_not_settled(void **state)
{
    commit(1, 1);
    commit(2, 2);
    lose(commit_state());
    commit(3, 3);
    commit(4, 4);
    tell(TXN_SKIPPED, 2, 0);
    tell(TXN_SKIPPED, 3, 0); // the markers of the one before have its epoch
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
    assert_caught(&f, tell(TXN_SKIPPED, 4, 0));
}

static void an_election_that_loses_nothing_excuses_nothing(void **state)
{
    commit(1, 1);
    struct ledger_partition *p = commit_state();
    p->committed = 0;
    lose(p);
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
}

static void a_plan_that_keeps_the_promises_excuses_no_loss(void **state)
{
    f.plan.keeps_promises = true;
    commit(1, 1);
    lose(commit_state());
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
}

static void a_drill_excuses_its_own_readers_and_nobody_after_its_discard(void **state)
{
    struct sim source = f.sim;
    struct ledger_loss cut = {0};
    struct mirror_split drill = {.topic = PLAN_TXN_TOPIC_NAME, .why = EXCUSE_DRILL, .cut_site = 0};
    struct sim_mirror mirror = {.splits = &drill};
    source.site = 1;
    commit(1, 1);
    const struct sim_transactions *all = sim_checks_transactions(f.sim.checks);
    all->list[0].home = &source;
    f.sim.mirror = &mirror;
    drill.promoted_ms[0] = world_now(f.sim.world) / 1000 + 1;
    tell(TXN_SKIPPED, 1, 0);
    cut.until_ms = world_now(f.sim.world) / 1000;
    drill.cut = &cut;
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
    f.sim.mirror = NULL;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("check_transactions")
{
    const struct CMUnitTest tests[] = {
        TEST(a_loss_of_state_excuses_only_the_transactions_that_had_not_settled),
        TEST(an_election_that_loses_nothing_excuses_nothing),
        TEST(a_plan_that_keeps_the_promises_excuses_no_loss),
        TEST(a_drill_excuses_its_own_readers_and_nobody_after_its_discard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
