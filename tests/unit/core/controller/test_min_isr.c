// SPDX-License-Identifier: Apache-2.0
// Changes of min.insync.replicas, its effective value during moves, and its agreement with the ELR.
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "tests/unit/core/controller/moves.h"
#include "tests/unit/test_group.h"

#define BROKERS 5
#define SEEDS 300
#define STEPS 60

// Topic t lies on brokers 1 and 2. The brokers up to `older` run Apache Kafka.
static void start(struct cluster *k, const char *min_isr, broker_id older)
{
    cluster_init(k);
    cluster_feature(k, FEATURE_ELR, 1);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", min_isr);
    for (broker_id id = 1; id <= BROKERS; id++) {
        struct kp_broker_registration_request *in = cluster_registration(k, id, 100 + (uint64_t)id, NULL);
        if (id <= older)
            in->features[in->features_count - 1].max_supported_version = RELEASE_STOCK;
        assert_int_equal(cluster_register(k, in), KE_NONE);
        (void)cluster_beat(k, id, false, false);
    }
    cluster_create_on(k, "t", (broker_id[]){1, 2}, 2);
}

static int32_t minimum(const struct cluster *k, int32_t configured)
{
    return min_isr_effective_of(k->img, cluster_part(k, "t", 0), configured);
}

static void new_replicas_count_once_the_move_is_complete(void **state)
{
    (void)state;
    struct cluster k;
    start(&k, "3", 0);
    reassign(&k, "t", ON(1, 2, 3, 4), true);
    set_isr(&k, "t", ON(1, 2, 3));
    assert_int_equal(minimum(&k, 3), 2);
    set_isr(&k, "t", ON(1, 2));
    assert_list(&k, "t", elr, NOWHERE); // the leader goes on without 3
    set_isr(&k, "t", ON(1));
    assert_list(&k, "t", elr, ON(2));
    set_isr(&k, "t", ON(1, 3));
    assert_list(&k, "t", elr, NOWHERE);
    set_isr(&k, "t", ON(1, 2, 3, 4));
    assert_int_equal(minimum(&k, 3), 3);
    cluster_fini(&k);
}

static void a_replica_that_an_older_leader_left_eligible_stays_complete(void **state)
{
    (void)state;
    struct cluster k;
    start(&k, "3", 1);
    reassign(&k, "t", ON(1, 2, 3, 4), true);
    assert_int_equal(minimum(&k, 3), 3);
    set_isr(&k, "t", ON(1, 2, 3));
    cluster_gone(&k, 1);
    assert_int_equal(cluster_part(&k, "t", 0)->leader, 2);
    assert_list(&k, "t", isr, ON(2, 3));
    assert_list(&k, "t", elr, ON(1));
    assert_int_equal(minimum(&k, 3), 3);
    cluster_fini(&k);
}

static broker_id any_broker(struct cluster *k)
{
    return 1 + (broker_id)(cluster_random(k) % BROKERS);
}

static struct broker_list some_brokers(struct cluster *k)
{
    struct broker_list list = NOWHERE;
    for (broker_id n = any_broker(k); n > 0; n--)
        list = broker_list_union(&k->arena, list, ON(any_broker(k)));
    return list;
}

// Returns whether the step may have cost the partition an in-sync replica or its leader.
static bool step(struct cluster *k)
{
    const struct image_partition *p = cluster_part(k, "t", 0);
    broker_id id = any_broker(k);
    switch (cluster_random(k) % 10) {
    case 0:
        cluster_gone(k, id);
        return true;
    case 1:
        if (p->leader != LEADER_NONE && id != p->leader)
            set_isr(k, "t", broker_list_minus(&k->arena, PARTITION_LIST(p, isr), ON(id)));
        return true;
    case 2:
    case 3:
        (void)cluster_beat(k, id, false, false);
        return false;
    case 4:
        reassign(k, "t", id == 1 ? CANCEL : some_brokers(k), true);
        return false;
    case 5:
        cluster_verify(k, "t");
        return false;
    default:
        if (p->leader != LEADER_NONE)
            set_isr(k, "t", broker_list_union(&k->arena, PARTITION_LIST(p, isr), ON(id)));
        return false;
    }
}

// Whether it would take writes if it were not being moved.
static bool has_enough_originals(const struct image_partition *p, int32_t configured)
{
    int32_t in_sync = broker_list_missing(PARTITION_LIST(p, isr), PARTITION_LIST(p, adding));
    return p->leader != LEADER_NONE &&
           (in_sync >= configured || in_sync == p->replicas_count - p->adding_count);
}

// Moves start, complete and are replaced or cancelled, while brokers of either release fail and return.
static void no_move_stops_writes_and_no_leader_commits_beside_an_eligible_replica(void **state)
{
    (void)state;
    int spared = 0; // states that take writes only because new replicas do not count
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct cluster k;
        int32_t configured = 2 + (int32_t)(seed % 3);
        broker_id older = seed % 2 ? 2 : 0;
        start(&k, (const char *[]){"2", "3", "4"}[seed % 3], older);
        k.seed = seed;
        for (int i = 0; i < STEPS; i++) {
            bool took_writes = has_enough_originals(cluster_part(&k, "t", 0), configured);
            bool harms = step(&k);
            const struct image_partition *p = cluster_part(&k, "t", 0);
            bool takes_writes = p->leader != LEADER_NONE && p->isr_count >= minimum(&k, configured);
            assert_false(takes_writes && p->elr_count > 0);
            assert_true(takes_writes || !took_writes || harms || older > 0);
            spared += takes_writes && p->isr_count < min_isr_effective(configured, p->replicas_count, 0);
        }
        cluster_fini(&k);
    }
    assert_true(spared > SEEDS);
}

// ---- changes of the minimum -----------------------------------------------------------------------------
struct wish {
    const char *topic; // empty: the cluster
    const char *value; // NULL deletes it
};

static void set_minimums(struct cluster *k, const struct wish *wishes, int32_t count)
{
    struct kp_incremental_alter_configs_request in = {
        .resources = arena_zalloc(&k->arena, (size_t)count * sizeof *in.resources), .resources_count = count};
    for (int32_t i = 0; i < count; i++) {
        struct kp_incremental_alter_configs_request_alter_configs_resource *r = &in.resources[i];
        r->resource_type = wishes[i].topic[0] ? CONFIG_RESOURCE_TOPIC : CONFIG_RESOURCE_BROKER;
        r->resource_name = slice_str(wishes[i].topic);
        r->configs = arena_zalloc(&k->arena, sizeof *r->configs);
        r->configs_count = 1;
        r->configs->name = SLICE_LIT("min.insync.replicas");
        r->configs->config_operation = wishes[i].value ? 0 : 1;
        r->configs->value = wishes[i].value ? slice_str(wishes[i].value) : SLICE_NULL;
    }
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    for (int32_t i = 0; i < count; i++)
        assert_int_equal(out.responses[i].error_code, KE_NONE);
}

static void set_minimum(struct cluster *k, const char *topic, const char *value)
{
    set_minimums(k, &(struct wish){topic, value}, 1);
}

static void a_partition_without_a_leader_keeps_every_eligible_replica(void **state)
{
    static const struct wish wishes[] = {{"t", "1"}, {"t", "3"}, {"", "1"}, {"", "3"}};
    for (size_t i = 0; i < sizeof wishes / sizeof *wishes; i++) {
        struct cluster k;
        start(&k, "2", 0);
        cluster_gone(&k, 2);
        cluster_gone(&k, 1);
        set_minimums(&k, &wishes[i], 1);
        assert_list(&k, "t", elr, ON(2, 1));
        assert_list(&k, "t", last_elr, ON(1));
        (void)cluster_beat(&k, 2, false, false);
        assert_int_equal(cluster_part(&k, "t", 0)->leader, 2);
        assert_int_equal(cluster_part(&k, "t", 0)->elr_count, strcmp(wishes[i].value, "1") != 0);
        cluster_fini(&k);
    }
}

static void a_leader_keeps_its_eligible_replicas_until_it_reaches_the_minimum(void **state)
{
    struct cluster k;
    start(&k, "3", 0);
    cluster_create_on(&k, "u", (broker_id[]){1, 2, 3}, 3);
    cluster_gone(&k, 3);
    cluster_gone(&k, 2);
    set_minimum(&k, "", "2");
    assert_list(&k, "u", elr, ON(3, 2));
    set_minimum(&k, "u", "3");
    set_minimum(&k, "", "1");
    assert_list(&k, "u", elr, ON(3, 2));
    assert_list(&k, "t", elr, NOWHERE);
    set_minimum(&k, "u", NULL);
    assert_list(&k, "u", elr, NOWHERE);
    cluster_fini(&k);
}

static void the_changes_of_one_request_count_together(void **state)
{
    struct cluster k;
    start(&k, "2", 0);
    set_minimum(&k, "t", "2");
    cluster_gone(&k, 2);
    set_minimums(&k, (struct wish[]){{"t", NULL}, {"", "1"}}, 2);
    assert_list(&k, "t", elr, NOWHERE);
    cluster_fini(&k);
}

static void more_partitions_than_a_batch_holds_can_begin_to_commit(void **state)
{
    struct cluster k;
    start(&k, "2", 0);
    cluster_gone(&k, 2);
    cluster_gone(&k, 1);
    assert_int_equal(cluster_create(&k, "large", CONTROLLER_RECORDS_MAX * 3 / 4, 3), KE_NONE);
    cluster_gone(&k, 3);
    cluster_gone(&k, 4);
    assert_true(image_set_count(k.img, IMAGE_SET_ELR, 4) > CONTROLLER_RECORDS_MAX / 2);
    set_minimum(&k, "", "1");
    assert_int_equal(image_set_count(k.img, IMAGE_SET_ELR, 4), 0);
    assert_list(&k, "t", elr, ON(2, 1));
    assert_list(&k, "t", last_elr, ON(1));
    cluster_fini(&k);
}

// Such a controller would elect one of two, and leave the other eligible beside a leader that commits alone.
static void a_kafka_controller_finds_one_eligible_replica_under_a_minimum_of_1(void **state)
{
    struct cluster k;
    start(&k, "2", 0);
    struct kp_controller_registration_request_feature release = {.name = SLICE_LIT(FEATURE_RELEASE),
                                                                 .max_supported_version = RELEASE_STOCK};
    struct kp_controller_registration_request in = {
        .controller_id = 9, .incarnation_id = UUID_DIR_LOST, .features = &release, .features_count = 1};
    struct kp_controller_registration_response out;
    controller_register_controller(cluster_op(&k), &in, &out, &k.records);
    cluster_commit(&k);
    assert_int_equal(out.error_code, KE_NONE);
    cluster_gone(&k, 2);
    cluster_gone(&k, 1);
    set_minimum(&k, "t", "1");
    assert_list(&k, "t", elr, ON(1));
    cluster_fini(&k);
}

static void a_replica_that_fell_behind_while_the_feature_was_off_is_not_eligible(void **state)
{
    struct cluster k;
    start(&k, "2", 0);
    cluster_gone(&k, 2);
    cluster_feature(&k, FEATURE_ELR, 0);
    set_minimum(&k, "t", "1");
    set_minimum(&k, "t", "2");
    struct kp_update_features_request_feature_update_key key = {
        .feature = SLICE_LIT(FEATURE_ELR), .max_version_level = 1, .upgrade_type = 1};
    struct kp_update_features_request in = {.feature_updates = &key, .feature_updates_count = 1};
    struct kp_update_features_response out;
    controller_update_features(cluster_op(&k), &in, 1, &out, &k.records);
    cluster_commit(&k);
    assert_int_equal(out.error_code, KE_NONE);
    assert_list(&k, "t", elr, NOWHERE);
    cluster_fini(&k);
}

TEST_GROUP("min_isr")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_replicas_count_once_the_move_is_complete),
        cmocka_unit_test(a_replica_that_an_older_leader_left_eligible_stays_complete),
        cmocka_unit_test(no_move_stops_writes_and_no_leader_commits_beside_an_eligible_replica),
        cmocka_unit_test(a_partition_without_a_leader_keeps_every_eligible_replica),
        cmocka_unit_test(a_leader_keeps_its_eligible_replicas_until_it_reaches_the_minimum),
        cmocka_unit_test(the_changes_of_one_request_count_together),
        cmocka_unit_test(more_partitions_than_a_batch_holds_can_begin_to_commit),
        cmocka_unit_test(a_kafka_controller_finds_one_eligible_replica_under_a_minimum_of_1),
        cmocka_unit_test(a_replica_that_fell_behind_while_the_feature_was_off_is_not_eligible),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
