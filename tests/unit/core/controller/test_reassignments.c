// SPDX-License-Identifier: Apache-2.0
// AlterPartitionReassignments and ListPartitionReassignments, also against Apache Kafka's recorded answers.
#include <jansson.h>
#include <stdlib.h>

#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"
#include "tests/unit/core/controller/moves.h"
#include "tests/unit/test_group.h"

static void a_reassignment_completes_when_its_new_replicas_are_in_sync(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(reassign(k, "a", ON(4, 3), false), KE_NONE);
    assert_int_equal(set_isr(k, "a", ON(1, 2, 3)), KE_NONE);
    assert_list(k, "a", replicas, ON(4, 3, 1, 2));
    assert_int_equal(set_isr(k, "a", ON(1, 2, 3, 4)), KE_NONE);
    cluster_hand_over(k);
    assert_list(k, "a", replicas, ON(4, 3));
    assert_int_equal(cluster_part(k, "a", 0)->leader, 4);
}

static void replicas_are_only_dropped_once_one_that_stays_is_intact(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(reassign(k, "a", ON(2), true), KE_NONE);
    int32_t epoch = cluster_part(k, "a", 0)->partition_epoch;
    cluster_report_intact(k, 1, "a", 0, epoch);     // it is to go
    cluster_report_intact(k, 3, "a", 0, epoch);     // it is no replica
    cluster_report_intact(k, 2, "a", 0, epoch - 1); // from before the reassignment
    assert_list(k, "a", removing, ON(1));
    cluster_report_intact(k, 2, "a", 0, epoch);
    cluster_hand_over(k);
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(2));
    assert_int_equal(cluster_part(k, "a", 0)->leader, 2);
}

static void bad_reassignments_change_nothing(void **state)
{
    struct cluster *k = *state;
    log_offset before = image_offset(k->img);
    assert_int_equal(reassign(k, "x", ON(1), true), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(reassign(k, "a", NOWHERE, true), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(reassign(k, "a", ON(3, 3), true), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(reassign(k, "a", ON(1, -1), true), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(reassign(k, "a", ON(1, 2, 3), false), KE_INVALID_REPLICATION_FACTOR);
    assert_int_equal(reassign(k, "a", CANCEL, true), KE_NO_REASSIGNMENT_IN_PROGRESS);
    assert_int_equal(image_offset(k->img), before);
}

static void a_replacement_starts_from_the_original_replicas(void **state)
{
    struct cluster *k = *state;
    reassign(k, "a", ON(3, 4), true);
    reassign(k, "a", ON(1, 5), true);
    assert_list(k, "a", replicas, ON(1, 5, 2, 3, 4));
    assert_list(k, "a", adding, ON(3, 4, 5));
    assert_list(k, "a", removing, ON(2, 3, 4));
    assert_int_equal(reassign(k, "a", CANCEL, true), KE_NONE);
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(1, 2));
}

static void a_cancelled_move_keeps_its_replicas_until_an_original_one_is_intact(void **state)
{
    struct cluster *k = *state;
    reassign(k, "a", ON(1, 3), true);
    cluster_gone(k, 2);
    for (int i = 0; i < 2; i++)
        assert_int_equal(reassign(k, "a", CANCEL, true), KE_NONE);
    int32_t epoch = cluster_part(k, "a", 0)->partition_epoch;
    cluster_report_intact(k, 2, "a", 0, epoch); // it is not in sync
    cluster_report_intact(k, 3, "a", 0, epoch);
    assert_list(k, "a", replicas, ON(1, 2, 3));
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(1, 2));
    assert_false(partition_reassigning(cluster_part(k, "a", 0)));
}

static void a_cancelled_move_keeps_a_replica_that_the_minimum_isr_needs(void **state)
{
    struct cluster *k = *state;
    k->opts.min_insync_replicas = 2;
    reassign(k, "a", ON(3, 4), true);
    set_isr(k, "a", ON(1, 3));
    assert_int_equal(reassign(k, "a", CANCEL, true), KE_NONE);
    cluster_verify(k, "a");
    assert_list(k, "a", isr, ON(1, 3));
    set_isr(k, "a", ON(1, 3, 2));
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(1, 2));
}

static void the_only_in_sync_replica_survives_cancel_and_replacement(void **state)
{
    struct cluster *k = *state;
    reassign(k, "a", ON(3, 4), true);
    set_isr(k, "a", ON(1, 3));
    cluster_gone(k, 1);
    assert_int_equal(reassign(k, "a", CANCEL, true), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(reassign(k, "a", ON(2, 5), true), KE_NONE);
    assert_list(k, "a", isr, ON(3));
    assert_list(k, "a", removing, ON(1, 3, 4));
    set_isr(k, "a", ON(3, 2, 5));
    cluster_hand_over(k);
    assert_list(k, "a", replicas, ON(2, 5));
}

static void only_running_reassignments_are_listed_and_each_once(void **state)
{
    struct cluster *k = *state;
    reassign(k, "a", ON(1, 3), true);
    reassign(k, "c", ON(1, 4), true);
    struct kp_list_partition_reassignments_request in = {.topics_count = -1};
    struct kp_list_partition_reassignments_response out;
    controller_list_reassignments(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.topics_count, 2);
    in.topics = &(struct kp_list_partition_reassignments_request_list_partition_reassignments_topics){
        .name = SLICE_LIT("c"),
        .partition_indexes = (int32_t[]){0, 0, 0, 0, -1, INT32_MIN, INT32_MAX},
        .partition_indexes_count = 7};
    in.topics_count = 1;
    controller_list_reassignments(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.topics_count, 1);
    assert_int_equal(out.topics[0].partitions_count, 1);
    assert_true(broker_list_equal(BROKER_LIST(out.topics[0].partitions, adding_replicas), ON(4)));
}

static int32_t number(const json_t *object, const char *key)
{
    return (int32_t)json_integer_value(json_object_get(object, key));
}

static bool says(const json_t *object, const char *key, const char *text)
{
    return slice_equal_str(slice_str(json_string_value(json_object_get(object, key))), text);
}

static struct broker_list list(struct cluster *k, const json_t *object, const char *key)
{
    const json_t *array = json_object_get(object, key);
    struct broker_list out = broker_list_create(&k->arena, (int32_t)json_array_size(array));
    for (size_t i = 0; i < json_array_size(array); i++)
        out.ids[out.count++] = (broker_id)json_integer_value(json_array_get(array, i));
    return out;
}

static enum kafka_error play_step(struct cluster *k, const json_t *step)
{
    if (says(step, "do", "reassign"))
        return reassign(k, "t", list(k, step, "target"),
                        json_is_true(json_object_get(step, "allow_replication_factor_change")));
    if (says(step, "do", "cancel"))
        return reassign(k, "t", CANCEL, true);
    if (says(step, "do", "alter_partition"))
        return set_isr(k, "t", list(k, step, "new_isr"));
    return (enum kafka_error)cluster_beat(k, number(step, "broker"), says(step, "do", "fence"), false)
        .error_code;
}

// Kafka leaves brokers in the ELR that are no longer replicas; Kraft must not. A record that does nothing but
// remove those raises Kafka's partition epoch and has no counterpart.
static bool only_clears_stale_elr(struct cluster *k, const json_t *before, const json_t *step)
{
    const json_t *record = json_object_get(step, "record");
    struct broker_list elr = list(k, before, "elr");
    return json_object_size(record) == 1 && json_object_get(record, "eligibleLeaderReplicas") &&
           broker_list_missing(elr, list(k, before, "replicas")) == elr.count;
}

static bool matches(struct cluster *k, const json_t *want, int records_saved)
{
    const struct image_partition *p = cluster_part(k, "t", 0);
    struct broker_list elr = list(k, want, "elr");
    elr = broker_list_minus(&k->arena, elr, broker_list_minus(&k->arena, elr, PARTITION_LIST(p, replicas)));
    for (uint32_t i = 0; i < p->replicas_count; i++)
        assert_true(uuid_equal(partition_directory(p, i), image_broker(k->img, p->ids[i])->log_dirs[0]));
    return broker_list_equal(PARTITION_LIST(p, replicas), list(k, want, "replicas")) &&
           broker_list_equal(PARTITION_LIST(p, isr), list(k, want, "isr")) &&
           broker_list_equal(PARTITION_LIST(p, adding), list(k, want, "adding")) &&
           broker_list_equal(PARTITION_LIST(p, removing), list(k, want, "removing")) &&
           broker_list_equal(PARTITION_LIST(p, last_elr), list(k, want, "last_known_elr")) &&
           p->elr_count == elr.count && broker_list_missing(elr, PARTITION_LIST(p, elr)) == 0 &&
           p->leader == number(want, "leader") && p->epoch == number(want, "leader_epoch") &&
           p->partition_epoch + records_saved == number(want, "partition_epoch") &&
           says(want, "recovery", p->recovery ? "RECOVERING" : "RECOVERED");
}

// With it, as in Kafka, replicas are dropped without a check of those that stay. Where it leads, those that
// are being added count towards the minimum ISR.
static void add_kafka_broker(struct cluster *k, broker_id id)
{
    struct kp_broker_registration_request *old = cluster_registration(k, id, 100 + (uint64_t)id, NULL);
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, old), KE_NONE);
}

static void beside_an_older_release_abandoned_replicas_go_at_once(void **state)
{
    struct cluster *k = *state;
    add_kafka_broker(k, 99);
    reassign(k, "a", ON(3, 4), true);
    reassign(k, "a", ON(1, 5), true);
    assert_list(k, "a", replicas, ON(1, 5, 2));
    assert_list(k, "a", adding, ON(5));
    assert_list(k, "a", removing, ON(2));
    assert_int_equal(reassign(k, "a", CANCEL, true), KE_NONE);
    assert_list(k, "a", replicas, ON(1, 2));
}

// Stops where Kafka is known to be wrong: at a replaced reassignment or an internal error. Returns the steps
// played.
static int play_case(const json_t *row, int *differences)
{
    struct cluster k;
    const json_t *want = json_object_get(row, "partition"), *step;
    cluster_init(&k);
    k.opts.min_insync_replicas = number(row, "min_insync_replicas");
    k.opts.unclean_election = json_is_true(json_object_get(row, "unclean_enabled"));
    cluster_feature(&k, "eligible.leader.replicas.version",
                    json_is_true(json_object_get(row, "elr_enabled")));
    for (broker_id id = 0; id < list(&k, row, "brokers").count; id++) {
        add_kafka_broker(&k, id);
        (void)cluster_beat(&k, id, false, false);
    }
    add_kafka_broker(&k, 99);
    struct broker_list replicas = list(&k, want, "replicas");
    cluster_create_on(&k, "t", replicas.ids, replicas.count);
    assert_true(matches(&k, want, 0));
    int played = 0, records_saved = 0;
    for (; (step = json_array_get(json_object_get(row, "steps"), (size_t)played)) != NULL; played++) {
        if ((json_is_true(json_object_get(step, "over_running")) && says(step, "error", "NONE")) ||
            says(step, "error", "UNKNOWN_SERVER_ERROR"))
            break;
        const char *error = kafka_error_name(play_step(&k, step));
        records_saved += only_clears_stale_elr(&k, want, step);
        want = json_object_get(step, "after") ? json_object_get(step, "after") : want;
        if (!says(step, "error", error) || !matches(&k, want, records_saved)) {
            print_error("case %d differs at step %d (%s)\n", number(row, "case"), played, error);
            ++*differences;
            break;
        }
    }
    cluster_fini(&k);
    return played;
}

static void reassignments_match_those_of_kafka(void **state)
{
    struct cluster *k = *state;
    const char *shared = getenv("KRAFT_SHARED");
    FILE *file = shared ? fopen(arena_printf(&k->arena, "%s/vectors/reassign.jsonl", shared), "r") : NULL;
    if (!file) {
        print_message("skipped: $KRAFT_SHARED/vectors/reassign.jsonl is absent\n");
        skip();
        return;
    }
    int steps = 0, differences = 0;
    for (json_t *row; (row = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; json_decref(row))
        steps += play_case(row, &differences);
    (void)fclose(file);
    print_message("%d steps compared\n", steps);
    assert_int_equal(differences, 0);
    assert_true(steps > 4300);
}

TEST_GROUP("reassignments")
{
    const struct CMUnitTest tests[] = {
        moves_test(a_reassignment_completes_when_its_new_replicas_are_in_sync),
        moves_test(replicas_are_only_dropped_once_one_that_stays_is_intact),
        moves_test(bad_reassignments_change_nothing),
        moves_test(a_replacement_starts_from_the_original_replicas),
        moves_test(a_cancelled_move_keeps_its_replicas_until_an_original_one_is_intact),
        moves_test(a_cancelled_move_keeps_a_replica_that_the_minimum_isr_needs),
        moves_test(beside_an_older_release_abandoned_replicas_go_at_once),
        moves_test(the_only_in_sync_replica_survives_cancel_and_replacement),
        moves_test(only_running_reassignments_are_listed_and_each_once),
        moves_test(reassignments_match_those_of_kafka),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
