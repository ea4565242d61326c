// SPDX-License-Identifier: Apache-2.0
// The checker of share groups, fed with made-up histories of one record.
#include "tests/sim/share.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

#define VALUE 7

static int setup(void **state)
{
    struct check_fixture *f = *state = calloc(1, sizeof *f);
    check_fixture_init(f, &check_share_group);
    return 0;
}

static int teardown(void **state)
{
    check_fixture_fini(*state);
    free(*state);
    return 0;
}

static void nothing(void *data) {}

static void pass(struct check_fixture *f, uint64_t ms)
{
    world_at(f->sim.world, world_now(f->sim.world) + ms * 1000, nothing, NULL);
    world_run(f->sim.world, ms);
}

// Each event is a request that takes a millisecond, after a pause of as long.
static void tell(struct check_fixture *f, int client, leader_epoch epoch, struct sim_share e)
{
    pass(f, 1);
    e.exchange = (struct sim_share_exchange){world_now(f->sim.world), epoch, epoch};
    pass(f, 1);
    check_note(f, &(struct sim_note){.kind = NOTE_SHARE, .client = client, .share = &e});
}

static void deliver(struct check_fixture *f, int client, leader_epoch epoch)
{
    tell(f, client, epoch, (struct sim_share){.kind = SHARE_DELIVERED, .value = VALUE, .count = 1});
}

static void acknowledge(struct check_fixture *f, int client, leader_epoch epoch, enum sim_ack ack,
                        enum sim_share_kind outcome)
{
    tell(f, client, epoch, (struct sim_share){.kind = SHARE_ACK_SENT, .ack = ack});
    tell(f, client, epoch, (struct sim_share){.kind = outcome, .ack = ack});
}

// `letter_count` is the delivery count in the record's dead letter; 0: it has none.
static void finish(struct check_fixture *f, bool in_log, int16_t letter_count)
{
    if (in_log)
        tell(f, 0, 0, (struct sim_share){.kind = SHARE_IN_LOG, .value = VALUE});
    tell(f, 0, 0, (struct sim_share){.kind = SHARE_LOG_END, .offset = 1});
    if (letter_count > 0)
        tell(f, 0, 0, (struct sim_share){.kind = SHARE_LETTER, .count = letter_count});
    tell(f, 0, 0, (struct sim_share){.kind = SHARE_FINISHED});
}

static void only_a_deposed_leader_may_deliver_an_accepted_record(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    acknowledge(f, 1, 5, SIM_ACK_ACCEPT, SHARE_ACK_CONFIRMED);
    deliver(f, 2, 4);
    finish(f, true, 0);
    assert_caught_as(f, "accepted-stays-accepted", deliver(f, 2, 5));
    assert_caught_as(f, "accepted-stays-accepted", deliver(f, 2, 6));
}

static void a_leader_may_not_confirm_what_its_successor_has_delivered(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    deliver(f, 2, 6);
    assert_caught_as(f, "accepted-stays-accepted", acknowledge(f, 1, 5, SIM_ACK_ACCEPT, SHARE_ACK_CONFIRMED));
}

static void a_second_holder_is_caught_whoever_keeps_the_record(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    deliver(f, 2, 5);
    assert_caught_as(f, "one-holder-per-record", acknowledge(f, 1, 5, SIM_ACK_RELEASE, SHARE_ACK_CONFIRMED));
    assert_caught_as(f, "one-holder-per-record", acknowledge(f, 1, 5, SIM_ACK_RELEASE, SHARE_ACK_REFUSED));
}

static void a_lock_ends_when_it_expires_unless_it_is_renewed(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    pass(f, SIM_SHARE_LOCK_MS);
    deliver(f, 2, 5);
    acknowledge(f, 1, 5, SIM_ACK_ACCEPT, SHARE_ACK_REFUSED);
    pass(f, SIM_SHARE_LOCK_MS / 2);
    acknowledge(f, 2, 5, SIM_ACK_RENEW, SHARE_ACK_CONFIRMED);
    pass(f, SIM_SHARE_LOCK_MS / 2);
    deliver(f, 3, 5);
    assert_caught_as(f, "one-holder-per-record", acknowledge(f, 2, 5, SIM_ACK_ACCEPT, SHARE_ACK_REFUSED));
}

static void an_aborted_record_may_not_be_delivered(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    assert_caught_as(f, "only-visible-records", finish(f, false, 0));
}

static void a_refused_acceptance_does_not_finish_a_record(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    acknowledge(f, 1, 5, SIM_ACK_ACCEPT, SHARE_ACK_REFUSED);
    assert_caught_as(f, "every-record-ends", finish(f, true, 0));
    finish(f, true, SIM_SHARE_DELIVERY_LIMIT);
}

static void a_dead_letter_needs_a_reason(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    assert_caught_as(f, "every-record-ends", finish(f, true, 1));
    acknowledge(f, 1, 5, SIM_ACK_REJECT, SHARE_ACK_CONFIRMED);
    finish(f, true, 1);
}

static void a_late_acceptance_may_be_confirmed_for_a_dead_letter(void **state)
{
    struct check_fixture *f = *state;
    deliver(f, 1, 5);
    pass(f, SIM_SHARE_LOCK_MS);
    deliver(f, 2, 5);
    acknowledge(f, 2, 5, SIM_ACK_REJECT, SHARE_ACK_CONFIRMED);
    acknowledge(f, 1, 5, SIM_ACK_ACCEPT, SHARE_ACK_CONFIRMED);
    assert_caught_as(f, "every-record-ends", finish(f, true, 0));
    finish(f, true, 2);
}

static void without_a_limit_only_a_member_ends_a_record(void **state)
{
    struct check_fixture *f = *state;
    struct sim_share tenth = {.kind = SHARE_DELIVERED, .value = VALUE, .count = 10};
    assert_caught_as(f, "every-record-ends", tell(f, 1, 5, tenth));
    f->plan.retries_jobs = true;
    tell(f, 1, 5, tenth);
    acknowledge(f, 1, 5, SIM_ACK_RELEASE, SHARE_ACK_CONFIRMED);
    assert_caught_as(f, "every-record-ends", finish(f, true, 0));
    deliver(f, 1, 5);
    acknowledge(f, 1, 5, SIM_ACK_REJECT, SHARE_ACK_CONFIRMED);
    finish(f, true, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("check_shares")
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_deposed_leader_may_deliver_an_accepted_record),
        TEST(a_leader_may_not_confirm_what_its_successor_has_delivered),
        TEST(a_second_holder_is_caught_whoever_keeps_the_record),
        TEST(a_lock_ends_when_it_expires_unless_it_is_renewed),
        TEST(an_aborted_record_may_not_be_delivered),
        TEST(a_refused_acceptance_does_not_finish_a_record),
        TEST(a_dead_letter_needs_a_reason),
        TEST(without_a_limit_only_a_member_ends_a_record),
        TEST(a_late_acceptance_may_be_confirmed_for_a_dead_letter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
