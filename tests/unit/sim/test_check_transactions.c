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

// The partition commits up to that end now.
static struct ledger_partition *commit_records(struct ledger_partition *p, log_offset end)
{
    world_run(f.sim.world, 10);
    p->commits = realloc(p->commits, (size_t)end * sizeof *p->commits);
    assert_non_null(p->commits);
    while (p->committed < end)
        p->commits[p->committed++] = (struct ledger_commit){.at_ms = world_now(f.sim.world) / 1000};
    return p;
}

static struct ledger_partition *commit_to(const char *topic)
{
    return commit_records(sim_ledger_named(sim_checks_ledger(f.sim.checks), topic, (struct uuid){{2}}, 0), 1);
}

static struct ledger_partition *commit_state(void)
{
    return commit_to(SIM_TXN_STATE_TOPIC);
}

static struct ledger_partition *add_topic(struct check_fixture *site)
{
    check_commit_named_topic(site, PLAN_TXN_TOPIC_NAME);
    return sim_ledger_named(sim_checks_ledger(site->sim.checks), PLAN_TXN_TOPIC_NAME, CHECK_TOPIC, 0);
}

static void commit_with_offset(uint32_t number)
{
    commit(number, (int16_t)number);
    tell(TXN_OFFSET_WRITTEN, number, 0);
}

static void read_last_offset(uint32_t number)
{
    struct sim_txn e = {.kind = TXN_OFFSET_READ, .number = number, .last_pass = true};
    check_note(&f, &(struct sim_note){.kind = NOTE_TXN, .txn = &e});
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

static void a_transaction_that_has_settled_needs_its_state_no_more(void **state)
{
    struct ledger_partition *p = commit_state();
    commit(1, 1);
    commit(2, 2);
    world_run(f.sim.world, 10);
    lose(p);
    tell(TXN_SKIPPED, 2, 0);
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
}

static void a_lost_offset_excuses_no_record_and_only_until_the_next_commit(void **state)
{
    struct ledger_partition *p = commit_to(SIM_OFFSETS_TOPIC);
    commit_with_offset(1);
    commit_with_offset(2);
    lose(p);
    read_last_offset(0);
    commit_with_offset(3);
    assert_caught(&f, read_last_offset(0));
    assert_caught(&f, tell(TXN_SKIPPED, 1, 0));
}

static void a_loss_excuses_the_other_site_only_for_what_that_lacks(void **state)
{
    static struct check_fixture other;
    other.sim = (struct sim){.plan = &f.plan, .world = f.sim.world, .site = 1};
    other.sim.checks = sim_checks_new_of(&other.sim, f.table);
    f.sim.peer = &other.sim;
    struct ledger_partition *source = add_topic(&f), *copy = add_topic(&other);
    for (uint32_t number = 1; number <= 3; number++) {
        commit_records(source, number + 1);
        commit(number, (int16_t)number);
    }
    commit_records(copy, 3);
    world_run(f.sim.world, 10);
    lose(source);
    const struct sim_transactions *here = sim_checks_transactions(f.sim.checks),
                                  *there = sim_checks_transactions(other.sim.checks);
    other.sim.peer = &f.sim;
    assert_true(sim_transaction_is_torn(here, &here->list[0]));
    assert_false(sim_transaction_is_torn(there, &there->list[0]));
    assert_true(sim_transaction_is_torn(there, &there->list[1]));
    (void)sim_ledger_cut(sim_checks_ledger(other.sim.checks), copy, 6, 0);
    assert_true(sim_transaction_is_torn(there, &there->list[0]));
    f.sim.peer = NULL;
    sim_checks_free(other.sim.checks);
}

static void a_loss_excuses_no_batch_in_another_partition(void **state)
{
    struct ledger_partition *p = commit_records(add_topic(&f), 2);
    commit(1, 1);
    struct sim_txn other = {.kind = TXN_WRITTEN, .number = 1, .write = 1, .partition = 1};
    check_note(&f, &(struct sim_note){.kind = NOTE_TXN, .txn = &other});
    lose(p);
    tell(TXN_SKIPPED, 1, 0);
    other.kind = TXN_SKIPPED;
    assert_caught(&f, check_note(&f, &(struct sim_note){.kind = NOTE_TXN, .txn = &other}));
}

static void a_lost_marker_excuses_its_batch_only_if_the_outcome_is_reported_as_unknown(void **state)
{
    f.plan.transaction_version = 1;
    struct ledger_partition *p = commit_records(add_topic(&f), 3);
    commit(1, 1);
    lose(p);
    p->losses->from = p->losses->missing_from = 2;
    const struct sim_transactions *all = sim_checks_transactions(f.sim.checks);
    assert_false(sim_transaction_is_torn(all, &all->list[0]));
    const char *line =
        "aborting a transaction whose outcome no coordinator knows log=" PLAN_TXN_TOPIC_NAME "-0";
    check_note(&f, &(struct sim_note){.kind = NOTE_LOG, .text = line});
    assert_true(sim_transaction_is_torn(all, &all->list[0]));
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

static void nobody_may_read_a_transaction_that_lies_wholly_in_a_tail(void **state)
{
    check_fixture_fini(&f);
    check_fixture_init(&f, &check_committed_reads);
    struct ledger_loss cut = {.from = 2};
    struct mirror_split split = {
        .topic = PLAN_TXN_TOPIC_NAME, .why = EXCUSE_FORCED_PROMOTION, .from = 2, .forks = {INT64_MAX, 2}};
    struct sim_mirror mirror = {.splits = &split};
    commit(1, 1);
    commit(2, 2);
    f.sim.mirror = &mirror;
    tell(TXN_READ, 2, 0);
    cut.at_ms = cut.until_ms = split.cut_made_ms = world_now(f.sim.world) / 1000;
    split.cut = &cut;
    tell(TXN_READ, 1, 0);
    assert_caught(&f, tell(TXN_READ, 2, 0));
    f.sim.mirror = NULL;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("check_transactions")
{
    const struct CMUnitTest tests[] = {
        TEST(a_loss_of_state_excuses_only_the_transactions_that_had_not_settled),
        TEST(a_transaction_that_has_settled_needs_its_state_no_more),
        TEST(a_lost_offset_excuses_no_record_and_only_until_the_next_commit),
        TEST(a_loss_excuses_the_other_site_only_for_what_that_lacks),
        TEST(a_loss_excuses_no_batch_in_another_partition),
        TEST(a_lost_marker_excuses_its_batch_only_if_the_outcome_is_reported_as_unknown),
        TEST(an_election_that_loses_nothing_excuses_nothing),
        TEST(a_plan_that_keeps_the_promises_excuses_no_loss),
        TEST(a_drill_excuses_its_own_readers_and_nobody_after_its_discard),
        TEST(nobody_may_read_a_transaction_that_lies_wholly_in_a_tail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
