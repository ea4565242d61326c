// SPDX-License-Identifier: Apache-2.0
// The replicas and the minimum ISR of topics for which nobody has named them.
#include "core/controller/default_factor.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/metadata/undo/undo_rule.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/flight.h"
#include "tests/unit/test_group.h"

#define MIN_ISR "min.insync.replicas"
#define TRANSACTIONS TOPIC_TRANSACTION_STATE

// No file states anything.
static int start(void **state)
{
    (void)flight_setup(state);
    struct flight *f = *state;
    f->k.opts.replication_factor = 0;
    f->k.opts.min_insync_replicas = 0;
    cluster_feature(&f->k, FEATURE_ELR, 1);
    return 0;
}

static void tick(struct cluster *k)
{
    do {
        controller_follow_min_isr(cluster_op(k), &k->records);
        cluster_commit(k);
    } while (k->records.count > 0);
}

// Starts or restarts a broker that registers this level of a feature.
static void start_with(struct cluster *k, broker_id id, const char *feature, int16_t level)
{
    const struct image_broker *old = image_broker(k->img, id);
    if (old)
        cluster_gone(k, id);
    struct kp_broker_registration_request *in = cluster_registration(k, id, cluster_random(k), NULL);
    in->previous_broker_epoch = old ? image_broker(k->img, id)->epoch : -1;
    struct kp_broker_registration_request_feature *all =
        arena_zalloc(&k->arena, ((size_t)in->features_count + 1) * sizeof *all);
    int32_t count = 0;
    for (int32_t i = 0; i < in->features_count; i++)
        if (!slice_equal_str(in->features[i].name, feature))
            all[count++] = in->features[i];
    all[count].name = slice_str(feature);
    all[count].max_supported_version = level;
    in->features = all;
    in->features_count = count + (level > 0);
    assert_int_equal(cluster_register(k, in), KE_NONE);
    assert_false(cluster_beat(k, id, false, false).is_fenced);
}

static int32_t factor_of(const struct cluster *k, const char *topic)
{
    const struct image_partition *p = cluster_part(k, topic, 0);
    return p->replicas_count - p->adding_count;
}

static int32_t minimum_of(const struct cluster *k, const char *topic)
{
    int32_t configured = min_isr_configured(k->img, image_topic_named(k->img, slice_str(topic)), 0);
    return min_isr_effective_of(k->img, cluster_part(k, topic, 0), configured);
}

static bool follows(const struct cluster *k, const char *topic)
{
    return topic_follows_cluster(k->img, topic_id(image_topic_named(k->img, slice_str(topic))));
}

static int count_with(const struct flight *f, int32_t in_sync)
{
    int count = 0;
    for (partition_id i = 0; i < topic_partition_count(flight_topic(f)); i++)
        count += topic_partition(flight_topic(f), i)->isr_count == in_sync;
    return count;
}

static void delete_t(struct cluster *k)
{
    struct slice name = SLICE_LIT("t");
    struct kp_delete_topics_response out;
    controller_delete_topics(cluster_op(k),
                             &(struct kp_delete_topics_request){.topic_names = &name, .topic_names_count = 1},
                             5, &out, &k->records);
    cluster_commit(k);
}

// ---- the factor ----

static void a_new_topic_has_a_replica_on_each_registered_broker_up_to_three(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    const char *const names[] = {"a", "b", "c", "d"};
    for (broker_id id = 1; id <= 4; id++) {
        cluster_brokers(k, id, id);
        if (id == 3)
            cluster_gone(k, 2);
        assert_int_equal(cluster_create(k, names[id - 1], 1, -1), KE_NONE);
        assert_int_equal(factor_of(k, names[id - 1]), id < 3 ? id : 3);
        assert_int_equal(minimum_of(k, names[id - 1]), id < 3 ? 1 : 2);
        assert_true(follows(k, names[id - 1]));
    }
}

static void a_low_default_factor_counts_once_all_brokers_state_it(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 2);
    start_with(k, 3, FEATURE_FACTOR, 1);
    assert_int_equal(cluster_create(k, "a", 1, -1), KE_NONE);
    assert_int_equal(factor_of(k, "a"), 3);
    start_with(k, 1, FEATURE_FACTOR, 1);
    start_with(k, 2, FEATURE_FACTOR, 2);
    assert_int_equal(cluster_create(k, "b", 1, -1), KE_NONE);
    assert_int_equal(factor_of(k, "b"), 2);
    assert_false(follows(k, "b"));
    assert_int_equal(cluster_create(k, TOPIC_CONSUMER_OFFSETS, 1, -1), KE_NONE);
    assert_int_equal(factor_of(k, TOPIC_CONSUMER_OFFSETS), 3);
}

static void load_own_snapshot(struct cluster *k, bool knows_the_tag)
{
    (void)cluster_op(k);
    struct image_snapshot *s = image_snapshot_create(k->img);
    for (struct metadata_record r; image_snapshot_next(s, &k->arena, &r);) {
        if (r.type == METADATA_TOPIC && !knows_the_tag)
            memset(&r.body.topic.unknown_tags, 0, sizeof r.body.topic.unknown_tags);
        *record_list_add(&k->records, r.type, r.version) = r;
    }
    struct image *before = k->img;
    k->img = image_empty();
    cluster_replay(k);
    image_snapshot_free(s);
    image_unref(before);
}

static void the_mark_takes_no_record_and_outlasts_a_snapshot(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 1);
    assert_int_equal(cluster_create(k, "t", 1, -1), KE_NONE);
    assert_int_equal(k->records.count, 2);
    load_own_snapshot(k, true);
    assert_true(follows(k, "t"));
}

static void beside_an_older_node_the_mark_outlasts_a_snapshot_of_that_node(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    start_with(k, 1, FEATURE_RELEASE, RELEASE_PREVIOUS);
    assert_int_equal(cluster_create(k, "t", 1, -1), KE_NONE);
    load_own_snapshot(k, false);
    assert_true(follows(k, "t"));
}

static void beside_an_older_node_the_controllers_file_names_the_factor(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    k->opts.replication_factor = 2;
    (void)cluster_op(k);
    record_list_add(&k->records, METADATA_REGISTER_CONTROLLER, 0)->body.register_controller.controller_id = 9;
    cluster_commit(k);
    cluster_brokers(k, 1, 3);
    assert_int_equal(default_factor_named(cluster_op(k), SLICE_LIT("t")), 2);
}

static void a_topic_gains_replicas_in_the_mode_advise_within_the_throttle(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 12, -1);
    fly(f, MINUTE);
    for (broker_id id = 2; id <= 3; id++)
        flight_add_broker(f, id, 0);
    fly(f, 2 * MINUTE);
    assert_in_range(f->brokers[2].copied, GB, 2 * MINUTE * f->settings.throttle);
    assert_int_equal(flight_waits(f, NULL, true), 0);
    flight_fail_over(f);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 3), 12);
    assert_int_equal(minimum_of(&f->k, "t"), 2);
    for (broker_id id = 1; id <= 3; id++)
        assert_int_equal(image_set_count(f->k.img, IMAGE_SET_LEADER, id), 4);
    flight_add_broker(f, 4, 0);
    fly(f, 10 * MINUTE);
    assert_int_equal(f->brokers[4].copied, 0);
}

static void a_topic_grows_only_as_far_as_there_is_room(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 10, -1);
    for (broker_id id = 2; id <= 3; id++) {
        flight_add_broker(f, id, 0);
        f->brokers[id].capacity = 8 * GB + GB / 5; // 75 % of that hold six replicas
    }
    fly(f, 20 * MINUTE);
    assert_int_equal(count_with(f, 2), 8);
    assert_int_equal(count_with(f, 3), 2);
    assert_int_equal(flight_waits(f, "no_room", true), 1);
    f->brokers[2].capacity = f->brokers[3].capacity = 100 * GB;
    fly(f, 10 * MINUTE);
    assert_int_equal(count_with(f, 3), 10);
    assert_int_equal(flight_waits(f, NULL, true), 0);
}

static void advice_does_not_keep_a_topic_from_growing(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 4, -1);
    f->brokers[1].foreign = 900 * GB;
    flight_add_broker(f, 2, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 2), 4);
}

static void a_named_factor_stays(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 1, 0, 2, 1);
    flight_add_broker(f, 2, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 1), 2);
}

static void naming_the_factor_that_a_topic_has_ends_its_growth(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 2, -1);
    struct kp_alter_move_plan_request in = {.goal = SLICE_LIT(MOVE_GOAL_FACTOR "1 for t"), .throttle = -1};
    assert_int_equal(flight_alter_plan(f, in), KE_NONE);
    flight_add_broker(f, 2, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 1), 2);
}

static void a_reassignment_to_fewer_replicas_names_a_factor_too(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 3, 0, 1, -1);
    assert_int_equal(reassign(&f->k, "t", ON(1, 2), true), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_int_equal(factor_of(&f->k, "t"), 2);
}

static void cancelled_growth_waits_for_the_operator(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 4, -1);
    flight_add_broker(f, 2, 0);
    while (!controller_plan_active(f->k.img) && f->seconds < MINUTE)
        fly(f, 1);
    assert_int_equal(flight_steer(f, MOVE_PLAN_CANCEL), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 1), 4);
    assert_int_equal(flight_waits(f, "paused", true), 1);
    assert_int_equal(flight_alter(f, AUTOPILOT_RESUME, 0), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 2), 4);
}

static void growth_waits_for_the_end_of_a_migration(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 2, -1);
    start_with(&f->k, 2, FEATURE_RELEASE, RELEASE_STOCK);
    f->brokers[2].capacity = 1000 * GB;
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 1), 2);
    assert_int_equal(flight_waits(f, "upgrade", false), 1);
    start_with(&f->k, 2, FEATURE_RELEASE, RELEASE_CURRENT);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 2), 2);
}

static void a_topic_that_an_earlier_release_listed_as_growing_grows(void **state)
{
    struct flight *f = *state;
    char key[UUID_TEXT_BYTES];
    flight_begin(f, AUTOPILOT_ADVISE, 1, 0, 2, 1);
    uuid_format(topic_id(flight_topic(f)), key);
    (void)cluster_op(&f->k);
    private_state_set(&f->k.records, PRIVATE_GROWING, slice_str(key), SLICE_LIT("t"));
    cluster_commit(&f->k);
    flight_add_broker(f, 2, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(count_with(f, 2), 2);
}

static void an_undo_brings_the_mark_back_but_no_broker_that_has_left(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 3);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", UNDO_TIME_KEY, "1000");
    assert_int_equal(cluster_create(k, "t", 1, -1), KE_NONE);
    delete_t(k);
    for (broker_id id = 2; id <= 3; id++) {
        struct kp_unregister_broker_response left;
        cluster_gone(k, id);
        controller_unregister_broker(cluster_op(k), &(struct kp_unregister_broker_request){.broker_id = id},
                                     &left, &k->records);
        cluster_commit(k);
    }
    int32_t count = 0;
    const struct event *events = events_list(k->img, &k->arena, &count);
    struct kp_alter_history_request in = {.id = events[count - 1].id, .action = HISTORY_UNDO};
    struct kp_alter_history_response out;
    controller_alter_history(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_true(follows(k, "t"));
    assert_list(k, "t", replicas, ON(1));
}

// ---- the minimum ----

static void three_replicas_have_a_minimum_of_two_with_and_without_the_elr(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    for (int16_t elr = 1; elr >= 0; elr--) {
        cluster_feature(k, FEATURE_ELR, elr);
        start_with(k, 1, FEATURE_MIN_ISR, 0);
        start_with(k, 2, FEATURE_MIN_ISR, 1);
        start_with(k, 3, FEATURE_MIN_ISR, 1);
        const char *name = elr ? "a" : "b";
        assert_int_equal(cluster_create(k, name, 1, 3), KE_NONE);
        assert_int_equal(minimum_of(k, name), 2);
        start_with(k, 1, FEATURE_MIN_ISR, 1);
        assert_int_equal(minimum_of(k, name), 1);
        start_with(k, 2, FEATURE_MIN_ISR, 3);
        assert_int_equal(minimum_of(k, name), 3);
    }
}

static void the_new_replica_of_a_move_does_not_raise_the_minimum(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 3);
    cluster_create_on(k, "t", (int32_t[]){1, 2}, 2);
    assert_int_equal(reassign(k, "t", ON(1, 2, 3), true), KE_NONE);
    assert_int_equal(minimum_of(k, "t"), 1);
    assert_int_equal(set_isr(k, "t", ON(1, 2, 3)), KE_NONE);
    assert_int_equal(minimum_of(k, "t"), 2);
}

static void an_older_broker_ends_the_rule_and_the_elr_before_it_leads(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 3);
    cluster_create_on(k, "t", (int32_t[]){1, 2, 3}, 3);
    assert_int_equal(set_isr(k, "t", ON(1)), KE_NONE);
    assert_int_equal(cluster_part(k, "t", 0)->elr_count, 2);
    start_with(k, 4, FEATURE_RELEASE, RELEASE_PREVIOUS);
    assert_int_equal(minimum_of(k, "t"), 1);
    assert_int_equal(cluster_part(k, "t", 0)->elr_count, 0);
    start_with(k, 4, FEATURE_RELEASE, RELEASE_CURRENT);
    assert_int_equal(minimum_of(k, "t"), 2);
}

// NULL deletes it.
static void set_cluster_minimum(struct cluster *k, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config one = {
        .name = SLICE_LIT(MIN_ISR), .value = slice_str(value), .config_operation = value ? 0 : 1};
    struct kp_incremental_alter_configs_request_alter_configs_resource all = {.resource_type =
                                                                                  CONFIG_RESOURCE_BROKER,
                                                                              .resource_name = SLICE_LIT(""),
                                                                              .configs = &one,
                                                                              .configs_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(
        cluster_op(k),
        &(struct kp_incremental_alter_configs_request){.resources = &all, .resources_count = 1}, &out,
        &k->records);
    cluster_commit(k);
    tick(k);
}

static void an_operators_minimum_of_one_stays_until_it_is_deleted(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, 3);
    assert_int_equal(cluster_create(k, "t", 1, -1), KE_NONE);
    set_cluster_minimum(k, "1");
    assert_int_equal(minimum_of(k, "t"), 1);
    set_cluster_minimum(k, NULL);
    assert_int_equal(minimum_of(k, "t"), 2);
}

// As the first broker asks for it, whose file has the value of Kafka's sample.
static void create_transactions_alone(struct cluster *k)
{
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 1);
    struct kp_create_topics_request *in = cluster_topic(k, TRANSACTIONS, 1, -1);
    struct kp_create_topics_request_creatable_topic_config one = {.name = SLICE_LIT(MIN_ISR),
                                                                  .value = SLICE_LIT("1")};
    in->topics->configs = &one;
    in->topics->configs_count = 1;
    assert_int_equal(cluster_create_with(k, in).error_code, KE_NONE);
}

static int32_t minimum_of_transactions(struct cluster *k)
{
    tick(k);
    return min_isr_configured(k->img, image_topic_named(k->img, SLICE_LIT(TRANSACTIONS)), 0);
}

static void the_minimum_of_an_internal_topic_follows_the_files(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    create_transactions_alone(k);
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 3);
    assert_int_equal(minimum_of_transactions(k), 3);
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 1);
    assert_int_equal(minimum_of_transactions(k), 1);
    cluster_brokers(k, 2, 2);
    assert_int_equal(minimum_of_transactions(k), MIN_ISR_BY_FACTOR);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", MIN_ISR, "3");
    assert_int_equal(minimum_of_transactions(k), 2); // its own key's default, as in Kafka
}

static void an_operators_minimum_of_an_internal_topic_stays(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    create_transactions_alone(k);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, TRANSACTIONS, MIN_ISR, "3");
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 2);
    assert_int_equal(minimum_of_transactions(k), 3);
}

static void a_stopped_old_broker_does_not_make_an_operators_minimum_pass_for_a_files(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 1);
    assert_int_equal(cluster_create(k, TRANSACTIONS, 1, -1), KE_NONE);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, TRANSACTIONS, MIN_ISR, "2");
    struct kp_broker_registration_request *old = cluster_registration(k, 2, 102, NULL);
    old->features[old->features_count - 1].max_supported_version = RELEASE_PREVIOUS - 1;
    cluster_store_registration(k, old);
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 1);
    assert_true(slice_equal_str(
        image_config_value(k->img, CONFIG_RESOURCE_TOPIC, SLICE_LIT(TRANSACTIONS), SLICE_LIT(MIN_ISR)), "2"));
}

static void the_minimum_that_an_earlier_release_copied_from_a_file_follows_too(void **state)
{
    struct cluster *k = &((struct flight *)*state)->k;
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 1);
    assert_int_equal(cluster_create(k, TRANSACTIONS, 1, -1), KE_NONE);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, TRANSACTIONS, MIN_ISR, "1");
    assert_int_equal(minimum_of_transactions(k), 1);
    start_with(k, 1, FEATURE_TRANSACTIONS_MIN_ISR, 2);
    assert_int_equal(minimum_of_transactions(k), 2);
}

TEST_GROUP("default_copies")
{
#define T(name) cmocka_unit_test_setup_teardown(name, start, flight_teardown)
    const struct CMUnitTest tests[] = {
        T(a_new_topic_has_a_replica_on_each_registered_broker_up_to_three),
        T(a_low_default_factor_counts_once_all_brokers_state_it),
        T(the_mark_takes_no_record_and_outlasts_a_snapshot),
        T(beside_an_older_node_the_mark_outlasts_a_snapshot_of_that_node),
        T(beside_an_older_node_the_controllers_file_names_the_factor),
        T(a_topic_gains_replicas_in_the_mode_advise_within_the_throttle),
        T(a_topic_grows_only_as_far_as_there_is_room),
        T(advice_does_not_keep_a_topic_from_growing),
        T(a_named_factor_stays),
        T(naming_the_factor_that_a_topic_has_ends_its_growth),
        T(a_reassignment_to_fewer_replicas_names_a_factor_too),
        T(cancelled_growth_waits_for_the_operator),
        T(growth_waits_for_the_end_of_a_migration),
        T(a_topic_that_an_earlier_release_listed_as_growing_grows),
        T(an_undo_brings_the_mark_back_but_no_broker_that_has_left),
        T(three_replicas_have_a_minimum_of_two_with_and_without_the_elr),
        T(the_new_replica_of_a_move_does_not_raise_the_minimum),
        T(an_older_broker_ends_the_rule_and_the_elr_before_it_leads),
        T(an_operators_minimum_of_one_stays_until_it_is_deleted),
        T(the_minimum_of_an_internal_topic_follows_the_files),
        T(an_operators_minimum_of_an_internal_topic_stays),
        T(a_stopped_old_broker_does_not_make_an_operators_minimum_pass_for_a_files),
        T(the_minimum_that_an_earlier_release_copied_from_a_file_follows_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
