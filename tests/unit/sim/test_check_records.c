// SPDX-License-Identifier: Apache-2.0
// The checkers of what clients write and read see what they are for.
#include "core/controller/tier/tier_store.h"
#include "tests/sim/check/ledger.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

#define WITH(f, checker)                                                                                     \
    for (bool once = (check_fixture_init(&(f), &(checker)), check_commit_topic(&(f)), true); once;           \
         once = (check_fixture_fini(&(f)), false))

static void later(struct check_fixture *f, uint64_t ms)
{
    world_run(f->sim.world, ms);
}

// ---- acked-is-durable -----------------------------------------------------------------------------------
static void what_is_read_as_acknowledged_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 2, 0, false);
        check_acked(&f, 3, 2, 2, 2, false);
        check_read(&f, 5, 3, 0, 2, 0, 1);
        check_down(&f, 0, CAUSE_PROCESS);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        check_read(&f, -1, 3, 2, 2, 2, 1);
        check_end(&f);
    }
}

static void a_record_that_is_gone_at_the_end_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 4, 0, false);
        check_down(&f, 0, CAUSE_PROCESS);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void an_unflushed_tail_may_go_with_the_machine(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 6);
        check_acked(&f, 3, 0, 4, 0, false);
        check_down(&f, 0, CAUSE_MACHINE);
        later(&f, 60000);
        check_acked(&f, 3, 4, 2, 2, false);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        check_read(&f, -1, 3, 4, 2, 2, 2);
        check_end(&f);
    }
}

static void a_flushed_record_may_not_go_with_the_machine(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 4, 0, true);
        check_down(&f, 0, CAUSE_MACHINE);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void the_machine_of_another_broker_excuses_nothing(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 4, 0, false);
        check_down(&f, 1, CAUSE_MACHINE);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void a_record_acknowledged_after_the_crash_may_not_go(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 2);
        check_acked(&f, 3, 0, 2, 0, false);
        check_down(&f, 0, CAUSE_MACHINE);
        later(&f, 60000);
        check_sent(&f, 3, 2, 2);
        check_acked(&f, 3, 2, 2, 2, false);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void another_record_at_an_acknowledged_offset_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 9);
        check_acked(&f, 3, 0, 4, 0, false);
        assert_caught(&f, check_read(&f, 5, 3, 1, 2, 0, 1));
    }
}

static void a_record_that_nobody_sent_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 2);
        assert_caught(&f, check_read(&f, 5, 3, 0, 3, 0, 1));
    }
}

static void delete_records(struct check_fixture *f, enum sim_note_kind kind, log_offset to)
{
    struct sim_admin a = {
        .kind = ADMIN_RECORDS, .topic = "t", .topic_id = CHECK_TOPIC, .offset = to, .broker = -1};
    struct sim_note n = {.kind = kind, .client = 9, .admin = &a};
    check_note(f, &n);
}

static void deleted_records_may_go_and_no_more(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 4, 0, true);
        delete_records(&f, NOTE_ADMIN_ANSWER, 2);
        struct sim_note n = {.kind = NOTE_READ,
                             .client = -1,
                             .topic = "t",
                             .topic_id = CHECK_TOPIC,
                             .log_start = 2,
                             .high_watermark = 4,
                             .bytes = check_batch(3, 0, 2, 2, 2, 1)};
        check_note(&f, &n);
        check_end(&f);
        free((void *)(uintptr_t)n.bytes.data);
    }
    WITH(f, check_acked_is_durable)
    {
        check_sent(&f, 3, 0, 4);
        check_acked(&f, 3, 0, 4, 0, true);
        delete_records(&f, NOTE_ADMIN_ANSWER, 1);
        struct sim_note n = {.kind = NOTE_READ,
                             .client = -1,
                             .topic = "t",
                             .topic_id = CHECK_TOPIC,
                             .log_start = 2,
                             .high_watermark = 4,
                             .bytes = check_batch(3, 0, 2, 2, 2, 1)};
        check_note(&f, &n);
        assert_caught(&f, check_end(&f));
        free((void *)(uintptr_t)n.bytes.data);
    }
}

// ---- committed-prefix -----------------------------------------------------------------------------------
static void two_readers_with_different_bytes_are_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_prefix)
    {
        check_sent(&f, 3, 0, 4);
        check_read(&f, 5, 3, 0, 1, 0, 1);
        assert_caught(&f, check_read(&f, 6, 3, 1, 1, 0, 2));
    }
}

static void after_a_machine_crash_a_newer_epoch_may_bring_other_bytes(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_prefix)
    {
        check_sent(&f, 3, 0, 9);
        check_read(&f, 5, 3, 0, 1, 0, 1);
        check_read(&f, 5, 3, 1, 1, 1, 1);
        check_down(&f, 0, CAUSE_MACHINE);
        check_read(&f, 6, 3, 2, 1, 1, 2);
        assert_caught(&f, check_read(&f, 6, 3, 4, 1, 1, 2));
    }
}

static void what_a_crash_cut_off_may_not_come_back(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_prefix)
    {
        check_sent(&f, 3, 0, 9);
        check_read(&f, 5, 3, 0, 1, 0, 1);
        check_read(&f, 5, 3, 1, 1, 1, 1);
        check_down(&f, 0, CAUSE_MACHINE);
        check_read(&f, 6, 3, 2, 1, 0, 2);
        assert_caught(&f, check_read(&f, 6, 3, 1, 1, 1, 1));
    }
}

static void a_read_past_the_high_watermark_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_prefix)
    {
        check_sent(&f, 3, 0, 9);
        struct sim_note n = {.kind = NOTE_READ,
                             .client = 5,
                             .topic = "t",
                             .topic_id = CHECK_TOPIC,
                             .high_watermark = 1,
                             .bytes = check_batch(3, 0, 0, 2, 0, 1)};
        assert_caught(&f, check_note(&f, &n));
        free((void *)(uintptr_t)n.bytes.data);
    }
}

static void a_read_of_what_was_deleted_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_prefix)
    {
        check_sent(&f, 3, 0, 9);
        struct sim_note n = {.kind = NOTE_READ,
                             .client = 5,
                             .topic = "t",
                             .topic_id = CHECK_TOPIC,
                             .log_start = 5,
                             .high_watermark = 9,
                             .bytes = check_batch(3, 0, 0, 2, 0, 1)};
        assert_caught(&f, check_note(&f, &n));
        free((void *)(uintptr_t)n.bytes.data);
    }
}

// ---- offsets-dense, no-duplicate ------------------------------------------------------------------------
static void a_gap_at_the_end_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_offsets_dense)
    {
        check_sent(&f, 3, 0, 9);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        check_read(&f, -1, 3, 2, 2, 2, 1);
        check_end(&f);
        check_read(&f, -1, 3, 4, 2, 5, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void a_number_that_stands_twice_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_no_duplicate)
    {
        check_sent(&f, 3, 0, 9);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        check_read(&f, -1, 3, 4, 1, 2, 1);
        check_end(&f);
        check_read(&f, -1, 3, 1, 1, 3, 1);
        assert_caught(&f, check_end(&f));
    }
}

static void numbers_of_an_idempotent_producer_out_of_order_are_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_no_duplicate)
    {
        f.plan.clients_count = 5;
        f.plan.clients[3].kind = PLAN_IDEMPOTENT_PRODUCER;
        check_sent(&f, 3, 0, 9);
        check_read(&f, -1, 3, 2, 1, 0, 1);
        check_read(&f, -1, 3, 1, 1, 1, 1);
        assert_caught(&f, check_end(&f));
    }
}

// ---- loss-is-reported -----------------------------------------------------------------------------------
static void read_wrong(struct check_fixture *f, unsigned node, const char *path)
{
    check_note(
        f, &(struct sim_note){.kind = NOTE_WRONG_READ, .node = &f->node[node], .client = -1, .text = path});
}

static void says(struct check_fixture *f, unsigned node, const char *line)
{
    check_note(
        f,
        &(struct sim_note){
            .kind = NOTE_LOG, .node = &f->node[node], .client = -1, .error = LOG_LEVEL_WARN, .text = line});
}

// Half of what was acknowledged is gone since node 0 read wrong bytes.
static void lose_half(struct check_fixture *f)
{
    later(f, 1000);
    check_sent(f, 3, 0, 4);
    check_acked(f, 3, 0, 4, 0, true);
    later(f, 1000);
    read_wrong(f, 0, "/data/t-0/00000000000000000002.log");
    later(f, 1000);
}

static void loss_by_a_wrong_read_may_not_be_silent(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        lose_half(&f);
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught_as(&f, "loss-is-reported", check_end(&f));
    }
}

static void loss_that_its_broker_told_of_is_fine(void **state)
{
    static const char *const lines[] = {"log: truncated a corrupt log log=t-0 segment=0",
                                        "log: log directory is offline dir=/data reason=input/output error"};
    for (unsigned i = 0; i < 2; i++) {
        struct check_fixture f;
        WITH(f, check_acked_is_durable)
        {
            lose_half(&f);
            says(&f, 0, lines[i]);
            check_read(&f, -1, 3, 0, 2, 0, 1);
            check_end(&f);
        }
    }
}

static void a_line_of_other_logs_tells_of_no_loss(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        lose_half(&f);
        says(&f, 0, "log: truncated a corrupt log log=t-01 segment=0");
        says(&f, 0, "metadata: the metadata directory could not be closed cleanly");
        says(&f, 1, "log: log directory is offline dir=/data reason=input/output error");
        check_read(&f, -1, 3, 0, 2, 0, 1);
        assert_caught_as(&f, "loss-is-reported", check_end(&f));
    }
}

static void a_wrong_read_excuses_nothing_in_front_of_its_segment(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        lose_half(&f);
        says(&f, 0, "log: truncated a corrupt log log=t-0 segment=2");
        check_read(&f, -1, 3, 0, 1, 0, 1);
        assert_caught(&f, check_end(&f));
    }
}

// ---- what a power cut may take
static void commit_four(struct check_fixture *f)
{
    char id[UUID_TEXT_BYTES];
    uuid_format(CHECK_TOPIC, id);
    check_write(f, 0, "/data/t-0/partition.metadata", slice_str(id), true);
    check_sent(f, 3, 0, 4);
    check_acked(f, 3, 0, 4, 0, false);
    struct ledger_partition *p = sim_ledger_find(sim_checks_ledger(f->sim.checks), CHECK_TOPIC, 0);
    p->commits = calloc(4, sizeof *p->commits);
    assert_non_null(p->commits);
    for (; p->committed < 4; p->committed++)
        p->commits[p->committed].epoch = 1;
}

static void put_segment(struct check_fixture *f, log_offset base, uint32_t count)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/data/t-0/%020lld.log", (long long)base);
    struct slice batch = check_batch(3, 0, (uint64_t)base, count, base, 1);
    check_write(f, 0, path, batch, true);
    free((void *)(uintptr_t)batch.data);
}

static void a_power_cut_excuses_only_what_it_has_taken_from_the_disk(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        commit_four(&f);
        put_segment(&f, 0, 2);
        check_down(&f, 0, CAUSE_MACHINE);
        check_read(&f, -1, 3, 0, 1, 0, 1);
        assert_caught(&f, check_end(&f));
        check_read(&f, -1, 3, 1, 1, 1, 1);
        f.sim.tally = (struct sim_tally){0};
        check_end(&f);
        assert_int_equal(f.sim.tally.covered[EXCUSE_NONE][SUBJECT_RECORDS], 2);
        assert_int_equal(f.sim.tally.covered[EXCUSE_ONLY_REPLICA_UNSYNCED][SUBJECT_RECORDS], 2);
    }
}

static void upload_two(struct check_fixture *f)
{
    struct remote_head head = {
        .id = {1, 1}, .branch = 1, .last_epoch = 1, .end = 2, .bytes = 99, .objects = 1};
    head.manifest = (struct remote_ref){{"c", CHECK_TOPIC, 1}, head.id};
    struct arena arena;
    arena_init(&arena);
    struct record_list records = {.arena = &arena};
    tier_head_set(&records, CHECK_TOPIC, 0, &head);
    check_commit(f, 1, records.items, (unsigned)records.count);
    arena_fini(&arena);
}

// The first segment is uploaded, and the power cut leaves `kept` of its two records. The second is intact.
static void cut_power_below_the_remote_end(struct check_fixture *f, uint32_t kept)
{
    commit_four(f);
    upload_two(f);
    put_segment(f, 0, kept);
    put_segment(f, 2, 2);
    check_down(f, 0, CAUSE_MACHINE);
    check_read(f, -1, 3, 0, 1, 0, 1);
    assert_caught(f, check_end(f));
    check_read(f, -1, 3, 1, 1, 1, 1);
}

static void a_torn_segment_excuses_those_behind_it_but_nothing_that_was_uploaded(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        cut_power_below_the_remote_end(&f, 1);
        check_end(&f);
    }
    WITH(f, check_acked_is_durable)
    {
        cut_power_below_the_remote_end(&f, 2);
        assert_caught(&f, check_end(&f));
    }
}

static void an_intact_disk_that_was_taken_away_has_lost_its_records(void **state)
{
    struct check_fixture f;
    WITH(f, check_acked_is_durable)
    {
        commit_four(&f);
        put_segment(&f, 0, 4);
        assert_caught(&f, check_end(&f));
        check_note(&f, &(struct sim_note){.kind = NOTE_DISK_CHANGED,
                                          .client = -1,
                                          .node = &f.node[0],
                                          .cause = CAUSE_WIPED,
                                          .topic = "t",
                                          .topic_id = CHECK_TOPIC});
        check_end(&f);
    }
}

// ---- committed-is-durable -------------------------------------------------------------------------------
static void put(struct check_fixture *f, bool durable)
{
    struct slice b = check_batch(3, 0, 0, 2, 0, 1);
    check_write(f, 0, "/data/t-0/00000000000000000000.log", SLICE_LIT(""), true);
    check_write(f, 0, "/data/t-0/00000000000000000000.log", b, durable);
    free((void *)(uintptr_t)b.data);
}

static void an_answer_of_what_is_on_the_disk_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    {
        check_sent(&f, 3, 0, 2);
        put(&f, true);
        check_acked(&f, 3, 0, 2, 0, true);
    }
}

static void an_answer_before_the_flush_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    {
        check_sent(&f, 3, 0, 2);
        put(&f, false);
        check_acked(&f, 3, 0, 2, 0, false); // of a topic that does not flush
        assert_caught(&f, check_acked(&f, 3, 0, 2, 0, true));
    }
}

TEST_GROUP("check_records")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_read_as_acknowledged_is_fine),
        cmocka_unit_test(a_record_that_is_gone_at_the_end_is_caught),
        cmocka_unit_test(an_unflushed_tail_may_go_with_the_machine),
        cmocka_unit_test(a_flushed_record_may_not_go_with_the_machine),
        cmocka_unit_test(the_machine_of_another_broker_excuses_nothing),
        cmocka_unit_test(a_record_acknowledged_after_the_crash_may_not_go),
        cmocka_unit_test(a_power_cut_excuses_only_what_it_has_taken_from_the_disk),
        cmocka_unit_test(a_torn_segment_excuses_those_behind_it_but_nothing_that_was_uploaded),
        cmocka_unit_test(an_intact_disk_that_was_taken_away_has_lost_its_records),
        cmocka_unit_test(a_wrong_read_excuses_nothing_in_front_of_its_segment),
        cmocka_unit_test(loss_by_a_wrong_read_may_not_be_silent),
        cmocka_unit_test(loss_that_its_broker_told_of_is_fine),
        cmocka_unit_test(a_line_of_other_logs_tells_of_no_loss),
        cmocka_unit_test(another_record_at_an_acknowledged_offset_is_caught),
        cmocka_unit_test(a_record_that_nobody_sent_is_caught),
        cmocka_unit_test(deleted_records_may_go_and_no_more),
        cmocka_unit_test(two_readers_with_different_bytes_are_caught),
        cmocka_unit_test(after_a_machine_crash_a_newer_epoch_may_bring_other_bytes),
        cmocka_unit_test(what_a_crash_cut_off_may_not_come_back),
        cmocka_unit_test(a_read_past_the_high_watermark_is_caught),
        cmocka_unit_test(a_read_of_what_was_deleted_is_caught),
        cmocka_unit_test(a_gap_at_the_end_is_caught),
        cmocka_unit_test(a_number_that_stands_twice_is_caught),
        cmocka_unit_test(an_answer_of_what_is_on_the_disk_is_fine),
        cmocka_unit_test(an_answer_before_the_flush_is_caught),
        cmocka_unit_test(numbers_of_an_idempotent_producer_out_of_order_are_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
