// SPDX-License-Identifier: Apache-2.0
// The checker of fatal errors catches what ends a client, and accepts each excuse only for its own errors.
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/check/ledger.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

static void refused(struct check_fixture *f, struct sim_refusal refusal, int error)
{
    check_note(f, &(struct sim_note){
                      .kind = NOTE_REFUSED, .topic_id = CHECK_TOPIC, .error = error, .refusal = &refusal});
}

static void being_fenced_excuses_only_the_errors_that_say_so(void **state)
{
    static struct check_fixture f;
    const struct sim_refusal current = {.api = KP_API_END_TXN, .transactional = true};
    const struct sim_refusal fenced = {.api = KP_API_END_TXN, .transactional = true, .fenced = true};
    check_fixture_init(&f, &check_fatal_errors);
    refused(&f, current, KE_CONCURRENT_TRANSACTIONS);
    refused(&f, fenced, KE_PRODUCER_FENCED);
    assert_caught(&f, refused(&f, current, KE_PRODUCER_FENCED));
    assert_caught(&f, refused(&f, fenced, KE_INVALID_TXN_STATE));
    assert_caught(&f, refused(&f, fenced, KE_INVALID_PRODUCER_ID_MAPPING));
    check_fixture_fini(&f);
}

static void a_gap_in_the_sequences_needs_a_loss_since_the_last_write(void **state)
{
    static struct check_fixture f;
    const struct sim_refusal produce = {.api = KP_API_PRODUCE};
    check_fixture_init(&f, &check_fatal_errors);
    check_commit_topic(&f);
    check_sent(&f, 0, 0, 1);
    check_acked(&f, 0, 0, 1, 0, false);
    refused(&f, produce, KE_INVALID_PRODUCER_EPOCH);
    assert_caught(&f, refused(&f, produce, KE_OUT_OF_ORDER_SEQUENCE_NUMBER));
    world_run(f.sim.world, 5000);
    struct ledger_partition *p = sim_ledger_find(sim_checks_ledger(f.sim.checks), CHECK_TOPIC, 0);
    p->commits = calloc(1, sizeof *p->commits);
    p->committed = 1;
    check_down(&f, 0, CAUSE_MACHINE);
    refused(&f, produce, KE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    world_run(f.sim.world, 5000);
    check_note(&f, &(struct sim_note){.kind = NOTE_PRODUCE_ANSWER,
                                      .topic_id = CHECK_TOPIC,
                                      .asked_us = world_now(f.sim.world)});
    assert_caught(&f, refused(&f, produce, KE_OUT_OF_ORDER_SEQUENCE_NUMBER));
    check_fixture_fini(&f);
}

TEST_GROUP("check_fatal_errors")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(being_fenced_excuses_only_the_errors_that_say_so),
        cmocka_unit_test(a_gap_in_the_sequences_needs_a_loss_since_the_last_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
