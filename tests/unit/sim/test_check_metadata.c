// SPDX-License-Identifier: Apache-2.0
// The checkers of metadata, of brokers and of bounds see what they are for.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/metadata/replay.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/metadata_record.h"
#include "raft/checkpoint.h"
#include "storage/small_file.h"
#include "tests/sim/check/reference.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

#define WITH(f, checker)                                                                                     \
    for (bool once = (check_fixture_init(&(f), &(checker)), true); once;                                     \
         once = (check_fixture_fini(&(f)), false))

static void register_broker(struct check_fixture *f, int32_t id, uint8_t incarnation, int64_t epoch,
                            bool fenced)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_REGISTER_BROKER, 1);
    r.body.register_broker.broker_id = id;
    r.body.register_broker.incarnation_id.b[3] = incarnation;
    r.body.register_broker.broker_epoch = epoch;
    r.body.register_broker.fenced = fenced;
    check_commit(f, 1, &r, 1);
}

static log_offset next(struct check_fixture *f)
{
    return sim_reference_end(sim_checks_reference(f->sim.checks));
}

// ---- image-equality, snapshot-equals-replay ---------------------------------------------------------------
static void the_image_of_the_log_is_fine_and_another_one_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_image_equality)
    {
        register_broker(&f, 1, 7, 0, true);
        check_commit_topic(&f);
        f.image[0] = image_ref(sim_reference_image(sim_checks_reference(f.sim.checks)));
        check_event(&f, 0);
        struct image_builder *b = image_builder_create(image_empty());
        image_replay_offset(b, next(&f) - 1, 1);
        f.image[1] = image_builder_finish(b); // empty at the same offset
        assert_caught(&f, check_event(&f, 1));
    }
}

static void an_image_of_what_nobody_committed_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_image_equality)
    {
        check_commit_topic(&f);
        struct image_builder *b =
            image_builder_create(sim_reference_image(sim_checks_reference(f.sim.checks)));
        image_replay_offset(b, next(&f), 1);
        f.image[1] = image_builder_finish(b);
        assert_caught(&f, check_event(&f, 1));
    }
}

static void put_snapshot(struct check_fixture *f, const struct image *image, log_offset end, bool durable)
{
    const char *dir = "/data0/__cluster_metadata-0";
    struct vfs *fs = vfs_faulty_fs(world_host_disk(f->node[0].host));
    struct checkpoint_info info = {.end_offset = end, .epoch = 1, .index = 9, .term = 1, .conf_index = 2};
    check_write(f, 0, "/data0/__cluster_metadata-0/x", SLICE_LIT("x"), true);
    info.voters = voter_set_new(0);
    assert_int_equal(checkpoint_write(fs, dir, &info, image, NULL, 0, NULL), 0);
    voter_set_unref(info.voters);
    if (!durable) {
        char name[CHECKPOINT_NAME_BYTES], path[256];
        checkpoint_name(end, 1, "", name);
        (void)snprintf(path, sizeof path, "%s/%s", dir, name);
        struct vfs_file *file;
        struct iovec iov = {(void *)(uintptr_t) "x", 1};
        assert_int_equal(fs->ops->open(fs, path, VFS_WRITE, &file, NULL), 0);
        assert_int_equal(fs->ops->pwritev(file, &iov, 1, 0), 0);
        vfs_file_unref(file);
    }
    static struct snapshot_file s;
    s.manifest = (struct manifest){.end_offset = end, .epoch = 1};
    f->quorum[0]->snapshots = &s;
    f->quorum[0]->snapshots_count = 1;
    f->node[0].life++;
    check_event(f, 0);
}

static void a_snapshot_that_is_the_image_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_snapshot)
    {
        check_commit_topic(&f);
        put_snapshot(&f, sim_reference_image(sim_checks_reference(f.sim.checks)), next(&f), true);
    }
}

static void a_snapshot_of_another_image_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_snapshot)
    {
        check_commit_topic(&f);
        struct image *none = image_empty();
        assert_caught(&f, put_snapshot(&f, none, next(&f), true));
        image_unref(none);
    }
}

static void a_snapshot_that_a_crash_would_lose_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_snapshot)
    {
        check_commit_topic(&f);
        assert_caught(
            &f, put_snapshot(&f, sim_reference_image(sim_checks_reference(f.sim.checks)), next(&f), false));
    }
}

// ---- the operator -----------------------------------------------------------------------------------------
static void operate(struct check_fixture *f, enum sim_note_kind kind, enum sim_admin_kind what,
                    struct uuid id, int error)
{
    struct sim_admin a = {.kind = what,
                          .number = (uint64_t)what + 1,
                          .topic = "t",
                          .topic_id = id,
                          .partitions = 1,
                          .broker = -1};
    struct sim_note n = {.kind = kind, .client = 9, .admin = &a, .error = error};
    check_note(f, &n);
}

static void a_creation_that_is_committed_may_be_answered(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        operate(&f, NOTE_ADMIN_SENT, ADMIN_CREATE, UUID_ZERO, 0);
        check_commit_topic(&f);
        f.node[0].life++;
        check_event(&f, 0);
        operate(&f, NOTE_ADMIN_ANSWER, ADMIN_CREATE, CHECK_TOPIC, 0);
        check_end(&f);
    }
}

static void an_answer_before_the_commit_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        f.table[0] = &check_no_answer_before_commit; // the name that is expected
        operate(&f, NOTE_ADMIN_SENT, ADMIN_CREATE, UUID_ZERO, 0);
        assert_caught(&f, operate(&f, NOTE_ADMIN_ANSWER, ADMIN_CREATE, CHECK_TOPIC, 0));
    }
}

static void a_topic_that_nobody_asked_for_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        check_commit_topic(&f);
        f.node[0].life++;
        assert_caught(&f, check_event(&f, 0));
    }
}

static void a_topic_that_went_without_being_deleted_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        operate(&f, NOTE_ADMIN_SENT, ADMIN_CREATE, UUID_ZERO, 0);
        check_commit_topic(&f);
        struct metadata_record r;
        metadata_record_init(&r, METADATA_REMOVE_TOPIC, 0);
        r.body.remove_topic.topic_id = CHECK_TOPIC;
        check_commit(&f, 1, &r, 1);
        f.node[0].life++;
        assert_caught(&f, check_event(&f, 0));
    }
}

static void a_denial_of_what_is_there_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        operate(&f, NOTE_ADMIN_SENT, ADMIN_CREATE, UUID_ZERO, 0);
        check_commit_topic(&f);
        f.node[0].life++;
        check_event(&f, 0);
        operate(&f, NOTE_ADMIN_SENT, ADMIN_PARTITIONS, UUID_ZERO, 0);
        assert_caught(
            &f, operate(&f, NOTE_ADMIN_ANSWER, ADMIN_PARTITIONS, UUID_ZERO, KE_UNKNOWN_TOPIC_OR_PARTITION));
    }
}

// ---- brokers ----------------------------------------------------------------------------------------------
static void committed(struct check_fixture *f)
{
    f->node[0].life++;
    check_event(f, 0);
}

static void registrations_with_rising_epochs_are_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        register_broker(&f, 1, 7, 0, true);
        register_broker(&f, 1, 8, 1, true);
        committed(&f);
    }
}

static void an_epoch_that_is_not_its_offset_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        register_broker(&f, 2, 7, 0, true);
        register_broker(&f, 1, 7, 77, true);
        assert_caught(&f, committed(&f));
    }
}

static void a_broker_that_is_unfenced_for_nobody_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        register_broker(&f, 2, 7, 0, true);
        register_broker(&f, 1, 7, 1, false);
        assert_caught(&f, committed(&f));
    }
}

static void a_fenced_leader_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        register_broker(&f, 1, 7, 0, true);
        check_commit_topic(&f); // broker 1 leads it
        assert_caught(&f, committed(&f));
    }
}

// Broker 1 lives and is taken out by one batch, after a fence or without.
static void take_out(struct check_fixture *f, bool fence)
{
    struct metadata_record r[2];
    register_broker(f, 1, 7, 0, false);
    metadata_record_init(&r[0], METADATA_BROKER_REGISTRATION_CHANGE, 0);
    r[0].body.broker_registration_change.broker_id = 1;
    r[0].body.broker_registration_change.fenced = fence;
    metadata_record_init(&r[1], METADATA_UNREGISTER_BROKER, 0);
    r[1].body.unregister_broker.broker_id = 1;
    check_commit(f, 1, fence ? r : r + 1, fence ? 2 : 1);
}

static void a_broker_that_one_batch_fences_and_takes_out_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        take_out(&f, true);
        committed(&f);
    }
}

static void a_live_broker_that_is_taken_out_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        take_out(&f, false);
        assert_caught(&f, committed(&f));
    }
}

static void a_ghost_that_is_obeyed_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        struct sim_note n = {.kind = NOTE_GHOST, .node = &f.node[0], .client = 4, .error = 41};
        check_note(&f, &n);
        n.obeyed = true;
        assert_caught(&f, check_note(&f, &n));
    }
}

static void two_brokers_with_one_directory_are_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    {
        register_broker(&f, 3, 9, 0, true);
        for (int32_t id = 1; id < 3; id++) {
            struct uuid dir = {{5, [15] = 200}};
            struct metadata_record r;
            metadata_record_init(&r, METADATA_REGISTER_BROKER, 3);
            r.body.register_broker.broker_id = id;
            r.body.register_broker.incarnation_id.b[3] = (uint8_t)id;
            r.body.register_broker.broker_epoch = id;
            r.body.register_broker.fenced = true;
            r.body.register_broker.log_dirs = &dir;
            r.body.register_broker.log_dirs_count = 1;
            check_commit(&f, 1, &r, 1);
        }
        assert_caught(&f, committed(&f));
    }
}

// ---- logs-match-metadata
// ------------------------------------------------------------------------------------
static void a_log_of_no_topic_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_logs)
    {
        check_commit_topic(&f);
        f.node[0].running = true;
        check_write(&f, 0, "/data/t-0/00000000000000000000.log", SLICE_LIT("x"), true);
        check_write(&f, 0, "/data/gone-3.0123-delete/00000000000000000000.log", SLICE_LIT("x"), true);
        check_end(&f);
        check_write(&f, 0, "/data/gone-4/00000000000000000000.log", SLICE_LIT("x"), true);
        assert_caught(&f, check_end(&f));
    }
}

static void a_log_of_an_older_topic_of_the_name_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_logs)
    {
        check_commit_topic(&f);
        f.node[0].running = true;
        check_write(&f, 0, "/data/t-0/partition.metadata",
                    SLICE_LIT("version: 0\ntopic_id: AQAAAAAAAAAAAAAAAAAAAA\n"), true);
        check_end(&f);
        check_write(&f, 0, "/data/t-0/partition.metadata",
                    SLICE_LIT("version: 0\ntopic_id: AgAAAAAAAAAAAAAAAAAAAA\n"), true);
        assert_caught(&f, check_end(&f));
    }
}

// Only the id that has rotted itself says nothing.
static void a_rotten_topic_id_hides_no_other_log_of_an_older_topic(void **state)
{
    static const char id_of[] = "/data/t-0/partition.metadata";
    struct check_fixture f;
    WITH(f, check_logs)
    {
        check_commit_topic(&f);
        f.node[0].running = true;
        struct vfs_faulty *disk = world_host_disk(f.node[0].host);
        check_write(&f, 0, id_of, SLICE_LIT("version: 0\ntopic_id: AQAAAAAAAAAAAAAAAAAAAA\n"), true);
        assert_int_equal(vfs_faulty_corrupt(disk, id_of, 24, 2), 0);
        check_end(&f);
        struct vfs *fs = vfs_faulty_fs(disk);
        char *text;
        size_t len;
        vfs_faulty_set_rot(disk, &(struct vfs_rot_opts){.kind = VFS_ROT_FLIP, .per_million = 1000000});
        assert_int_equal(small_file_read(fs, id_of, &text, &len, NULL), 0);
        mem_free(text);
        assert_int_equal(fs->ops->unlink(fs, id_of), 0);
        check_write(&f, 0, id_of, SLICE_LIT("version: 0\ntopic_id: AgAAAAAAAAAAAAAAAAAAAA\n"), true);
        assert_caught(&f, check_end(&f));
    }
}

static void a_config_that_nobody_set_is_caught_at_the_end(void **state)
{
    struct check_fixture f;
    WITH(f, check_metadata_acked)
    {
        operate(&f, NOTE_ADMIN_SENT, ADMIN_CREATE, UUID_ZERO, 0);
        check_commit_topic(&f);
        committed(&f);
        check_end(&f);
        struct metadata_record r;
        metadata_record_init(&r, METADATA_CONFIG, 0);
        r.body.config.resource_type = CONFIG_RESOURCE_TOPIC;
        r.body.config.resource_name = SLICE_LIT("t");
        r.body.config.name = SLICE_LIT("flush.ms");
        r.body.config.value = SLICE_LIT("5");
        check_commit(&f, 1, &r, 1);
        assert_caught(&f, committed(&f));
    }
}

// ---- producer ids, watermarks
// -------------------------------------------------------------------------------
static void give(struct check_fixture *f, int client, int64_t id)
{
    struct sim_note n = {.kind = NOTE_PRODUCE_SENT,
                         .client = client,
                         .topic = "t",
                         .topic_id = CHECK_TOPIC,
                         .producer_id = id,
                         .count = 1};
    check_note(f, &n);
}

static void a_producer_id_of_two_clients_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_producer_ids)
    {
        give(&f, 1, 5);
        give(&f, 1, 5);
        give(&f, 2, 6);
        give(&f, 1, 7);
        assert_caught(&f, give(&f, 2, 7));
    }
}

static void a_watermark_of_the_quorum_that_falls_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_high_watermark)
    {
        f.quorum[0]->high_watermark = 9;
        check_event(&f, 0);
        f.node[0].life++;
        f.quorum[0]->high_watermark = 4; // a new life may begin lower
        check_event(&f, 0);
        f.quorum[0]->high_watermark = 3;
        assert_caught(&f, check_event(&f, 0));
    }
}

static void a_watermark_that_a_reader_sees_fall_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_high_watermark)
    {
        check_sent(&f, 3, 0, 9);
        check_read(&f, 5, 3, 4, 1, 4, 1);
        check_down(&f, 0, CAUSE_PROCESS);
        check_read(&f, 6, 3, 0, 1, 0, 1);
        assert_caught(&f, check_read(&f, 5, 3, 0, 1, 0, 1));
    }
}

// ---- answers-in-time ------------------------------------------------------------------------------------
static void everything_is_well(struct check_fixture *f)
{
    struct sim_note n = {.kind = NOTE_WELL, .client = -1};
    check_note(f, &n);
}

// The outcome of a request that was sent so long ago.
static void outcome(struct check_fixture *f, int16_t api, uint64_t ms, bool answered, uint32_t wait_ms)
{
    struct sim_request r = {
        .api = api, .answered = answered, .wait_ms = wait_ms, .since_us = world_now(f->sim.world)};
    struct sim_note n = {.kind = NOTE_OUTCOME, .client = 3, .node = &f->node[0], .request = &r};
    world_run(f->sim.world, ms);
    check_note(f, &n);
}

static void answers_while_all_is_well_come_soon(void **state)
{
    struct check_fixture f;
    WITH(f, check_answers_in_time)
    {
        outcome(&f, KP_API_METADATA, 9000, true, 0); // not yet well
        everything_is_well(&f);
        outcome(&f, KP_API_METADATA, 5, true, 0);
        outcome(&f, KP_API_FETCH, 505, true, 500);
        outcome(&f, KP_API_CREATE_TOPICS, 300, true, 0);
        outcome(&f, KP_API_METADATA, 210, false, 0); // its connection was dead
        check_down(&f, 0, CAUSE_PROCESS);
        outcome(&f, KP_API_METADATA, 9000, true, 0);
    }
}

static void an_election_right_after_the_faults_excuses_the_controller(void **state)
{
    struct check_fixture f;
    struct sim_note calm = {.kind = NOTE_CALM, .client = -1};
    WITH(f, check_answers_in_time)
    {
        check_note(&f, &calm);
        everything_is_well(&f);
        f.quorum[0]->raft.current_term = 7;
        check_event(&f, 0);
        outcome(&f, KP_API_CREATE_TOPICS, 2000, true, 0);
        assert_caught(&f, outcome(&f, KP_API_METADATA, 2000, true, 0)); // not the brokers
    }
    WITH(f, check_answers_in_time)
    {
        check_note(&f, &calm);
        world_run(f.sim.world, 9000);
        everything_is_well(&f);
        f.quorum[0]->raft.current_term = 7;
        check_event(&f, 0);
        assert_caught(&f, outcome(&f, KP_API_CREATE_TOPICS, 2000, true, 0));
    }
}

static void a_late_answer_is_caught(void **state)
{
    static const struct {
        int16_t api;
        uint32_t ms;
        bool answered;
    } late[] = {
        {KP_API_METADATA, 100, true}, {KP_API_CREATE_TOPICS, 1000, true}, {KP_API_PRODUCE, 5000, false}};
    for (volatile unsigned i = 0; i < sizeof late / sizeof *late; i++) {
        struct check_fixture f;
        WITH(f, check_answers_in_time)
        {
            everything_is_well(&f);
            assert_caught(&f, outcome(&f, late[i].api, late[i].ms, late[i].answered, 0));
        }
    }
}

// ---- what brokers tell ----------------------------------------------------------------------------------
// Node 0 knows of no topic, though it had everything up to `had` when it was asked.
static void tell_no_topics(struct check_fixture *f, log_offset had)
{
    struct kp_metadata_response m;
    kp_metadata_response_init(&m);
    struct sim_told told = {KP_API_METADATA, &m, had};
    struct sim_note n = {.kind = NOTE_TOLD, .node = &f->node[0], .client = 3, .told = &told};
    check_note(f, &n);
}

static void metadata_of_before_the_question_is_caught(void **state)
{
    struct check_fixture f;
    struct metadata_record r;
    metadata_record_init(&r, METADATA_CONFIG, 0);
    r.body.config.resource_type = CONFIG_RESOURCE_BROKER;
    r.body.config.resource_name = SLICE_LIT("");
    r.body.config.name = SLICE_LIT("log.retention.ms");
    r.body.config.value = SLICE_LIT("1000");
    WITH(f, check_metadata_told)
    {
        check_commit(&f, 1, &r, 1);
        check_commit_topic(&f);
        tell_no_topics(&f, -1);
        tell_no_topics(&f, 0); // the topic came while it was asked
        assert_caught(&f, tell_no_topics(&f, 2));
    }
}

TEST_GROUP("check_metadata")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_image_of_the_log_is_fine_and_another_one_is_caught),
        cmocka_unit_test(an_image_of_what_nobody_committed_is_caught),
        cmocka_unit_test(a_snapshot_that_is_the_image_is_fine),
        cmocka_unit_test(a_snapshot_of_another_image_is_caught),
        cmocka_unit_test(a_snapshot_that_a_crash_would_lose_is_caught),
        cmocka_unit_test(a_creation_that_is_committed_may_be_answered),
        cmocka_unit_test(an_answer_before_the_commit_is_caught),
        cmocka_unit_test(a_topic_that_nobody_asked_for_is_caught),
        cmocka_unit_test(a_topic_that_went_without_being_deleted_is_caught),
        cmocka_unit_test(a_denial_of_what_is_there_is_caught),
        cmocka_unit_test(registrations_with_rising_epochs_are_fine),
        cmocka_unit_test(an_epoch_that_is_not_its_offset_is_caught),
        cmocka_unit_test(a_broker_that_is_unfenced_for_nobody_is_caught),
        cmocka_unit_test(a_fenced_leader_is_caught),
        cmocka_unit_test(a_broker_that_one_batch_fences_and_takes_out_is_fine),
        cmocka_unit_test(a_live_broker_that_is_taken_out_is_caught),
        cmocka_unit_test(a_ghost_that_is_obeyed_is_caught),
        cmocka_unit_test(two_brokers_with_one_directory_are_caught),
        cmocka_unit_test(a_log_of_no_topic_is_caught),
        cmocka_unit_test(a_log_of_an_older_topic_of_the_name_is_caught),
        cmocka_unit_test(a_rotten_topic_id_hides_no_other_log_of_an_older_topic),
        cmocka_unit_test(a_config_that_nobody_set_is_caught_at_the_end),
        cmocka_unit_test(a_producer_id_of_two_clients_is_caught),
        cmocka_unit_test(a_watermark_of_the_quorum_that_falls_is_caught),
        cmocka_unit_test(a_watermark_that_a_reader_sees_fall_is_caught),
        cmocka_unit_test(answers_while_all_is_well_come_soon),
        cmocka_unit_test(a_late_answer_is_caught),
        cmocka_unit_test(an_election_right_after_the_faults_excuses_the_controller),
        cmocka_unit_test(metadata_of_before_the_question_is_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
