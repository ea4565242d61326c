// SPDX-License-Identifier: Apache-2.0
// Lost logs, the cluster's min.insync.replicas, leader balance, even placement and the upgrade gate.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"

static int start(void **state)
{
    struct cluster *k = *state = malloc(sizeof *k);
    cluster_init(k);
    cluster_brokers(k, 1, 3);
    cluster_create_on(k, "t", (int32_t[]){1, 2, 3}, 3);
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    free(*state);
    return 0;
}

static broker_id leader(const struct cluster *k)
{
    return cluster_part(k, "t", 0)->leader;
}

static int enable(struct cluster *k, const char *feature)
{
    struct kp_update_features_request_feature_update_key update = {
        .feature = slice_str(feature), .max_version_level = 1, .upgrade_type = 1};
    struct kp_update_features_request in = {.feature_updates = &update, .feature_updates_count = 1};
    struct kp_update_features_response out;
    controller_update_features(cluster_op(k), &in, 2, &out, &k->records);
    cluster_commit(k);
    return out.error_code;
}

static struct kp_broker_registration_request *new_process(struct cluster *k, broker_id id)
{
    return cluster_registration(k, id, 1000 + (uint64_t)image_offset(k->img), NULL);
}

static void join(struct cluster *k, const struct kp_broker_registration_request *in)
{
    assert_int_equal(cluster_register(k, in), KE_NONE);
    assert_false(cluster_beat(k, in->broker_id, false, false).is_fenced);
}

// ---- lost logs ------------------------------------------------------------------------------------------
static void assign(struct cluster *k, broker_id id, struct uuid dir)
{
    struct kp_assign_replicas_to_dirs_request_partition_data partition = {0};
    struct kp_assign_replicas_to_dirs_request_topic_data topic = {
        .topic_id = topic_id(image_topic_named(k->img, SLICE_LIT("t"))),
        .partitions = &partition,
        .partitions_count = 1};
    struct kp_assign_replicas_to_dirs_request_directory_data directory = {
        .id = dir, .topics = &topic, .topics_count = 1};
    struct kp_assign_replicas_to_dirs_request in = {.broker_id = id,
                                                    .broker_epoch = image_broker(k->img, id)->epoch,
                                                    .directories = &directory,
                                                    .directories_count = 1};
    struct kp_assign_replicas_to_dirs_response out;
    controller_assign_replicas_to_dirs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    controller_expire_sessions(cluster_op(k), &k->records);
    cluster_commit(k);
}

static void return_with_new_disk(struct cluster *k, broker_id id)
{
    struct kp_broker_registration_request *in = new_process(k, id);
    in->log_dirs[0] = uuid_number(9000 + (uint64_t)id);
    join(k, in);
    assign(k, id, in->log_dirs[0]);
}

static void all_die_leader_last(struct cluster *k)
{
    for (broker_id id = 3; id >= 1; id--)
        cluster_gone(k, id);
}

// The two jobs that share a timer.
static uint32_t elect_unclean(struct cluster *k)
{
    struct controller *c = cluster_op(k);
    if (!controller_elect_unclean(c, &k->records))
        (void)controller_sweep_losses(c, &k->records);
    cluster_commit(k);
    return k->records.count;
}

static void the_last_isr_member_does_not_lead_from_an_empty_disk(void **state)
{
    struct cluster *k = *state;
    all_die_leader_last(k);
    return_with_new_disk(k, 1);
    assert_int_equal(elect_unclean(k), 0);
    join(k, new_process(k, 2));
    assert_int_equal(leader(k), LEADER_NONE);
    k->opts.unclean_election = true;
    assert_int_equal(elect_unclean(k), 2); // the loss and the election
    assert_int_equal(leader(k), 2);
    assert_int_equal(elect_unclean(k), 1); // deletes the mark
    assert_int_equal(elect_unclean(k), 0);
}

static void nor_does_the_last_known_leader(void **state)
{
    assert_int_equal(enable(*state, FEATURE_ELR), KE_NONE);
    the_last_isr_member_does_not_lead_from_an_empty_disk(state);
}

static void nor_one_whose_directory_was_never_reported(void **state)
{
    assign(*state, 1, UUID_DIR_UNASSIGNED);
    nor_does_the_last_known_leader(state);
}

static void an_empty_replica_leads_where_unclean_elections_are_allowed(void **state)
{
    struct cluster *k = *state;
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "t", "unclean.leader.election.enable", " True");
    all_die_leader_last(k);
    return_with_new_disk(k, 1);
    assert_int_equal(leader(k), 1);
}

static void a_partition_starts_again_once_every_log_is_lost(void **state)
{
    struct cluster *k = *state;
    all_die_leader_last(k);
    for (broker_id id = 1; id <= 3; id++) {
        assert_int_equal(leader(k), LEADER_NONE);
        return_with_new_disk(k, id);
    }
    assert_int_equal(leader(k), 1);
}

// ---- min.insync.replicas --------------------------------------------------------------------------------
static void restart_with_min_isr(struct cluster *k, broker_id id, int16_t min_isr)
{
    struct kp_broker_registration_request *in = new_process(k, id);
    struct kp_broker_registration_request_feature *features =
        arena_zalloc(&k->arena, ((size_t)in->features_count + 1) * sizeof *features);
    memcpy(features, in->features, (size_t)in->features_count * sizeof *features);
    features[in->features_count].name = SLICE_LIT(FEATURE_MIN_ISR);
    features[in->features_count++].max_supported_version = min_isr;
    in->features = features;
    join(k, in);
}

static bool min_isr_is(const struct cluster *k, const char *value)
{
    return slice_equal_str(
        image_config_value(k->img, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT("min.insync.replicas")),
        value);
}

static void min_isr_follows_the_highest_file_until_an_operator_sets_it(void **state)
{
    struct cluster *k = *state;
    restart_with_min_isr(k, 2, 2);
    assert_int_equal(enable(k, FEATURE_ELR), KE_NONE);
    assert_true(min_isr_is(k, "2"));
    restart_with_min_isr(k, 3, 3);
    assert_true(min_isr_is(k, "3"));
    restart_with_min_isr(k, 3, 1);
    assert_true(min_isr_is(k, "2"));
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", "1");
    restart_with_min_isr(k, 3, 3);
    assert_true(min_isr_is(k, "1"));
}

static void without_the_elr_no_broker_leads_with_a_lower_min_isr_than_other_files_have(void **state)
{
    struct cluster *k = *state;
    assert_true(min_isr_is(k, NULL));
    for (broker_id id = 1; id <= image_broker_count(k->img); id++)
        restart_with_min_isr(k, id, 2);
    assert_true(min_isr_is(k, NULL));
    restart_with_min_isr(k, 3, 1);
    assert_true(min_isr_is(k, "2"));
    restart_with_min_isr(k, 3, 2);
    assert_true(min_isr_is(k, NULL));
    restart_with_min_isr(k, 3, 1);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", "1");
    restart_with_min_isr(k, 3, 1);
    assert_true(min_isr_is(k, "1"));
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", "2");
    restart_with_min_isr(k, 3, 2);
    assert_true(min_isr_is(k, "2"));
}

static void changing_min_isr_while_all_replicas_are_down_leaves_a_candidate(void **state)
{
    struct cluster *k = *state;
    restart_with_min_isr(k, 4, 2);
    assert_int_equal(enable(k, FEATURE_ELR), KE_NONE);
    all_die_leader_last(k);
    restart_with_min_isr(k, 4, 1);
    (void)cluster_beat(k, 1, false, false);
    assert_int_equal(leader(k), 1);
    assert_int_equal(cluster_part(k, "t", 0)->elr_count, 0);
}

// ---- balance and placement ------------------------------------------------------------------------------
static void a_broker_gets_its_leaders_back_only_after_the_grace_time(void **state)
{
    struct cluster *k = *state;
    k->opts.balance_grace_ms = 5000;
    k->c.now = 60000000;
    join(k, new_process(k, 1));
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){1, 2, 3}, 3)).error_code, KE_NONE);
    for (int second = 1; second <= 5; second++) {
        assert_int_equal(leader(k), 2);
        k->c.now += 1000000;
        (void)controller_balance_leaders(cluster_op(k), &k->records);
        cluster_commit(k);
        cluster_hand_over(k);
    }
    assert_int_equal(leader(k), 1);
}

static void every_broker_of_equal_racks_gets_the_same_share(void **state)
{
    struct cluster *k = *state;
    cluster_brokers(k, 4, 6);
    cluster_create_on(k, "u", (int32_t[]){4, 5, 6}, 3);
    for (int topics = 1; topics <= 50; topics++) {
        assert_int_equal(cluster_create(k, arena_printf(&k->arena, "t%d", topics), 18, 3), KE_NONE);
        for (broker_id id = 1; id <= 6; id++)
            assert_int_equal(image_set_count(k->img, IMAGE_SET_REPLICA, id), 1 + 9 * topics);
    }
}

// ---- the upgrade gate -----------------------------------------------------------------------------------
static struct kp_broker_registration_request *first_release(struct cluster *k, broker_id id)
{
    struct kp_broker_registration_request *in = new_process(k, id);
    in->features_count--;
    return in;
}

static struct kp_broker_registration_request *of_release(struct cluster *k, broker_id id, int16_t level)
{
    struct kp_broker_registration_request *in =
        level == RELEASE_FIRST ? first_release(k, id) : new_process(k, id);
    if (level != RELEASE_FIRST)
        in->features[in->features_count - 1].max_supported_version = level;
    return in;
}

static void a_broker_of_the_previous_release_closes_the_gate_while_it_is_stopped_too(void **state)
{
    struct cluster *k = *state;
    join(k, of_release(k, 4, RELEASE_PREVIOUS));
    cluster_gone(k, 4);
    assert_false(cluster_is_upgraded(k->img));
    assert_false(cluster_runs_kafka(k->img));
    join(k, new_process(k, 4));
    assert_true(cluster_is_upgraded(k->img));
}

static void an_unsupported_release_closes_no_gate_and_cannot_return(void **state)
{
    struct cluster *k = *state;
    for (int16_t level = RELEASE_FIRST; release_is_unsupported(level); level++) {
        cluster_store_registration(k, of_release(k, 4, level));
        assert_true(cluster_is_upgraded(k->img));
        assert_int_equal(cluster_beat(k, 4, false, false).error_code, KE_STALE_BROKER_EPOCH);
        struct kp_broker_registration_response out;
        controller_register_broker(cluster_op(k), of_release(k, 4, level), 4, &out, &k->records);
        assert_int_equal(out.error_code, KE_UNSUPPORTED_VERSION);
        assert_false(kp_tag_has(&out.unknown_tags, KP_TAG_ID_TAKEN));
        assert_int_equal(k->records.count, 0);
    }
}

static void a_controller_of_an_unsupported_release_is_not_registered(void **state)
{
    struct cluster *k = *state;
    struct kp_controller_registration_request_feature release = {
        .name = SLICE_LIT(FEATURE_RELEASE), .max_supported_version = RELEASE_PREVIOUS - 1};
    struct kp_controller_registration_request in = {
        .controller_id = 9, .incarnation_id = uuid_number(9), .features = &release, .features_count = 1};
    struct kp_controller_registration_response out;
    controller_register_controller(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.error_code, KE_UNSUPPORTED_VERSION);
    assert_true(kp_tag_has(&out.unknown_tags, KP_TAG_NOT_REGISTERED));
    assert_int_equal(k->records.count, 0);
}

static void a_stock_broker_with_the_same_ranges_is_known_as_kafka(void **state)
{
    struct cluster *k = *state;
    struct kp_broker_registration_request *in = first_release(k, 4);
    in->features[in->features_count] = in->features[0]; // Kafka 4.4 lists the first one last
    in->features++;
    join(k, in);
    assert_int_equal(cluster_create(k, "a", 1, 4), KE_NONE);
    assert_true(cluster_runs_kafka(k->img));
}

// As a controller of Kafka 4.4 records its nodes: the first release's ranges, unsorted and without a mark.
static void register_under_kafka(struct cluster *k, broker_id broker, node_id controller)
{
    int32_t count;
    const struct feature_range *ranges = feature_ranges(&count);
    (void)cluster_op(k);
    struct kp_register_broker_record b;
    struct kp_register_controller_record c;
    kp_register_broker_record_init(&b);
    kp_register_controller_record_init(&c);
    b.broker_id = broker;
    c.controller_id = controller;
    b.features = arena_zalloc(&k->arena, (size_t)count * sizeof *b.features);
    c.features = arena_zalloc(&k->arena, (size_t)count * sizeof *c.features);
    b.features_count = c.features_count = count;
    for (int32_t i = 0; i < count; i++) {
        const struct feature_range *range = &ranges[(i + 1) % count];
        b.features[i].name = c.features[i].name = slice_str(range->name);
        b.features[i].min_supported_version = c.features[i].min_supported_version = range->min;
        b.features[i].max_supported_version = c.features[i].max_supported_version = range->max;
    }
    record_list_add(&k->records, METADATA_REGISTER_BROKER, 4)->body.register_broker = b;
    record_list_add(&k->records, METADATA_REGISTER_CONTROLLER, 0)->body.register_controller = c;
    cluster_commit(k);
}

static void nodes_that_registered_under_kafka_are_known_as_kafka(void **state)
{
    struct cluster *k = *state;
    register_under_kafka(k, 4, 9);
    assert_int_equal(cluster_create(k, "a", 1, 3), KE_NONE);
    assert_true(cluster_runs_kafka(k->img));
}

static void the_min_isr_that_kafka_has_set_stays(void **state)
{
    struct cluster *k = *state;
    cluster_feature(k, FEATURE_ELR, 1);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", "1");
    controller_activate(cluster_op(k), NULL, 0, &k->records);
    assert_int_equal(k->records.count, 0); // in a cluster of Kraft, 1 is what the files say
    register_under_kafka(k, 4, 9);
    controller_activate(cluster_op(k), NULL, 0, &k->records);
    cluster_commit(k);
    restart_with_min_isr(k, 1, 2);
    assert_true(min_isr_is(k, "1"));
}

TEST_GROUP("elections")
{
#define T(name) cmocka_unit_test_setup_teardown(name, start, stop)
    const struct CMUnitTest tests[] = {
        T(the_last_isr_member_does_not_lead_from_an_empty_disk),
        T(nor_does_the_last_known_leader),
        T(nor_one_whose_directory_was_never_reported),
        T(an_empty_replica_leads_where_unclean_elections_are_allowed),
        T(a_partition_starts_again_once_every_log_is_lost),
        T(min_isr_follows_the_highest_file_until_an_operator_sets_it),
        T(without_the_elr_no_broker_leads_with_a_lower_min_isr_than_other_files_have),
        T(changing_min_isr_while_all_replicas_are_down_leaves_a_candidate),
        T(a_broker_gets_its_leaders_back_only_after_the_grace_time),
        T(every_broker_of_equal_racks_gets_the_same_share),
        T(a_broker_of_the_previous_release_closes_the_gate_while_it_is_stopped_too),
        T(an_unsupported_release_closes_no_gate_and_cannot_return),
        T(a_controller_of_an_unsupported_release_is_not_registered),
        T(a_stock_broker_with_the_same_ranges_is_known_as_kafka),
        T(nodes_that_registered_under_kafka_are_known_as_kafka),
        T(the_min_isr_that_kafka_has_set_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
