// SPDX-License-Identifier: Apache-2.0
// Which elections the checker accepts, and which of them excuse the loss of a committed record.
#include "core/controller/undo/kept_topic.h"
#include "core/metadata/image.h"
#include "core/protocol/metadata_record.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

static struct check_fixture f;
static int32_t brokers[] = {1, 2, 3};

// The ISR is brokers `first` to `last`.
static void change(broker_id leader, broker_id first, broker_id last)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_PARTITION_CHANGE, 0);
    r.body.partition_change.topic_id = CHECK_TOPIC;
    r.body.partition_change.partition_id = 0;
    r.body.partition_change.leader = leader;
    r.body.partition_change.replicas = brokers;
    r.body.partition_change.replicas_count = 3;
    r.body.partition_change.isr = &brokers[first - 1];
    r.body.partition_change.isr_count = last - first + 1;
    check_commit(&f, 1, &r, 1);
    f.quorum[0]->raft.current_term++; // any change makes the checkers look
    check_event(&f, 0);
}

static void lose_power_and_register(broker_id id)
{
    struct plan_event power = {.kind = PLAN_POWER};
    struct metadata_record r;
    f.node[id - 1].running = true;
    check_note(&f, &(struct sim_note){.kind = NOTE_FAULT, .node = &f.node[id - 1], .event = &power});
    metadata_record_init(&r, METADATA_REGISTER_BROKER, 0);
    r.body.register_broker.broker_id = id;
    r.body.register_broker.broker_epoch = 7;
    check_commit(&f, 1, &r, 1);
}

static void unfence(broker_id id)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_REGISTER_BROKER, 0);
    r.body.register_broker.broker_id = id;
    r.body.register_broker.fenced = false;
    check_commit(&f, 1, &r, 1);
}

// A reader finds another record at offset 0 than setup() read there.
static void read_replaced_record(void)
{
    struct sim_note n = {.kind = NOTE_READ,
                         .topic = "t",
                         .topic_id = CHECK_TOPIC,
                         .asked_epoch = 9,
                         .high_watermark = 1,
                         .bytes = check_batch(3, 0, 1, 1, 0, 9)};
    check_note(&f, &n);
    free((void *)(uintptr_t)n.bytes.data);
}

static int setup(void **state)
{
    check_fixture_init(&f, &check_elections);
    f.plan.replicas = 3;
    check_commit_topic(&f);
    change(1, 1, 3);
    check_sent(&f, 3, 0, 2);
    check_read(&f, 5, 3, 0, 1, 0, 1);
    return 0;
}

static int teardown(void **state)
{
    check_fixture_fini(&f);
    return 0;
}

static void a_leader_from_outside_the_isr_is_caught(void **state)
{
    change(1, 1, 2);
    assert_caught(&f, change(3, 3, 3));
}

static void commit_undo(enum event_state state)
{
    struct arena arena;
    struct record_list records;
    arena_init(&arena);
    record_list_init(&records, &arena);
    struct event e = {.id = 1,
                      .type = EVENT_TOPIC_DELETED,
                      .state = state,
                      .subject = SLICE_LIT("t"),
                      .by = SLICE_LIT("User:a")};
    event_store(&records, &e);
    topic_origin_store(&records, CHECK_TOPIC, (struct topic_origin){.event = e.id, .epoch = 1});
    check_commit(&f, 1, records.items, records.count);
    arena_fini(&arena);
}

static void the_elections_of_an_undone_topic_are_judged_once_its_undo_has_ended(void **state)
{
    commit_undo(EVENT_UNDOING);
    change(1, 1, 2);
    change(3, 3, 3);
    commit_undo(EVENT_UNDONE);
    assert_caught(&f, change(1, 1, 1));
}

static void a_damaged_leader_beside_a_whole_replica_is_caught(void **state)
{
    lose_power_and_register(2);
    assert_caught(&f, change(2, 2, 3));
}

static void a_replica_that_rejoined_the_isr_may_lead_but_lose_nothing(void **state)
{
    change(2, 2, 3);
    lose_power_and_register(1);
    change(2, 1, 3);
    change(1, 1, 3);
    assert_caught_as(&f, "committed-prefix", read_replaced_record());
}

static void the_last_replica_may_lose_its_unflushed_tail(void **state)
{
    change(LEADER_NONE, 1, 1);
    lose_power_and_register(1);
    change(1, 1, 1);
    read_replaced_record();
}

static void a_later_fault_does_not_hide_the_lost_tail(void **state)
{
    change(LEADER_NONE, 1, 1);
    lose_power_and_register(1);
    check_note(&f, &(struct sim_note){.kind = NOTE_LOG,
                                      .node = &f.node[0],
                                      .error = LOG_LEVEL_ERROR,
                                      .text = "log: log directory is offline"});
    change(1, 1, 1);
    read_replaced_record();
}

static void a_comparison_beside_a_whole_replica_may_lose_nothing(void **state)
{
    change(LEADER_NONE, 1, 1);
    lose_power_and_register(1);
    unfence(2);
    change(3, 3, 3);
    assert_caught_as(&f, "committed-prefix", read_replaced_record());
}

TEST_GROUP("check_elections")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_leader_from_outside_the_isr_is_caught, setup, teardown),
        cmocka_unit_test_setup_teardown(the_elections_of_an_undone_topic_are_judged_once_its_undo_has_ended,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_damaged_leader_beside_a_whole_replica_is_caught, setup, teardown),
        cmocka_unit_test_setup_teardown(a_replica_that_rejoined_the_isr_may_lead_but_lose_nothing, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_last_replica_may_lose_its_unflushed_tail, setup, teardown),
        cmocka_unit_test_setup_teardown(a_later_fault_does_not_hide_the_lost_tail, setup, teardown),
        cmocka_unit_test_setup_teardown(a_comparison_beside_a_whole_replica_may_lose_nothing, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
