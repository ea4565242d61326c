// SPDX-License-Identifier: Apache-2.0
// Partition changes compared with those of Apache Kafka's PartitionChangeBuilder, recorded in
// $KRAFT_SHARED/vectors/elections.jsonl.
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

static int32_t number(const json_t *object, const char *key)
{
    return (int32_t)json_integer_value(json_object_get(object, key));
}

static bool text_is(const json_t *object, const char *key, const char *text)
{
    return slice_equal_str(slice_str(json_string_value(json_object_get(object, key))), text);
}

static struct uuid uuid_of(const json_t *text)
{
    struct uuid id;
    assert_true(uuid_parse(slice_str(json_string_value(text)), &id));
    return id;
}

// Leaves the list alone if the key is absent.
static void read_ids(struct cluster *k, const json_t *object, const char *key, int32_t **ids, int32_t *count)
{
    const json_t *array = json_object_get(object, key);
    if (!array)
        return;
    *count = (int32_t)json_array_size(array);
    *ids = arena_alloc(&k->arena, ((size_t)*count + 1) * sizeof **ids);
    for (int32_t i = 0; i < *count; i++)
        (*ids)[i] = (int32_t)json_integer_value(json_array_get(array, (size_t)i));
}

static void add_partition(struct cluster *k, partition_id index, const json_t *p)
{
    struct kp_partition_record *r = &record_list_add(&k->records, METADATA_PARTITION, 2)->body.partition;
    r->topic_id = uuid_number(1000);
    r->partition_id = index;
    r->leader = number(p, "leader");
    r->leader_epoch = number(p, "leader_epoch");
    r->partition_epoch = number(p, "partition_epoch");
    r->leader_recovery_state =
        text_is(p, "recovery", "RECOVERING") ? RECOVERY_RECOVERING : RECOVERY_RECOVERED;
    read_ids(k, p, "replicas", &r->replicas, &r->replicas_count);
    read_ids(k, p, "isr", &r->isr, &r->isr_count);
    read_ids(k, p, "elr", &r->eligible_leader_replicas, &r->eligible_leader_replicas_count);
    read_ids(k, p, "last_known_elr", &r->last_known_elr, &r->last_known_elr_count);
    read_ids(k, p, "adding", &r->adding_replicas, &r->adding_replicas_count);
    read_ids(k, p, "removing", &r->removing_replicas, &r->removing_replicas_count);
    r->directories_count = r->replicas_count;
    r->directories = arena_alloc(&k->arena, (size_t)r->replicas_count * sizeof *r->directories);
    for (int32_t i = 0; i < r->replicas_count; i++)
        r->directories[i] = uuid_of(json_array_get(json_object_get(p, "directories"), (size_t)i));
}

// Partition 0 is the one to change, 1 the expected result, 2 the state before.
static void set_up(struct cluster *k, const json_t *vector)
{
    cluster_feature(k, FEATURE_METADATA_VERSION, (int16_t)number(vector, "metadata_version"));
    cluster_feature(k, FEATURE_ELR, json_is_true(json_object_get(vector, "elr_enabled")));
    k->opts.min_insync_replicas = number(vector, "min_isr");
    (void)cluster_op(k);
    int32_t *acceptable = NULL, count = 0;
    read_ids(k, vector, "acceptable", &acceptable, &count);
    for (int32_t i = 0; i < count; i++) {
        struct kp_register_broker_record *r =
            &record_list_add(&k->records, METADATA_REGISTER_BROKER, 1)->body.register_broker;
        r->broker_id = acceptable[i];
        r->fenced = false;
    }
    record_list_add(&k->records, METADATA_TOPIC, 0)->body.topic =
        (struct kp_topic_record){.name = SLICE_LIT("t"), .topic_id = uuid_number(1000)};
    const json_t *before = json_object_get(vector, "partition"), *after = json_object_get(vector, "after");
    add_partition(k, 0, before);
    add_partition(k, 1, after ? after : before);
    add_partition(k, 2, before);
    cluster_replay(k);
}

static void change(struct cluster *k, const json_t *vector)
{
    struct partition_change b;
    partition_change__init(&b, cluster_op(k), image_topic_named(k->img, SLICE_LIT("t")), 0,
                           cluster_part(k, "t", 0));
    b.intact = true; // Kafka drops replicas without waiting for that
    if (!text_is(vector, "election", "ONLINE"))
        b.election = text_is(vector, "election", "UNCLEAN") ? ELECTION_UNCLEAN : ELECTION_PREFERRED;
    read_ids(k, vector, "target_isr", &b.isr, &b.isr_count);
    read_ids(k, vector, "target_replicas", &b.replicas, &b.replicas_count);
    read_ids(k, vector, "target_adding", &b.adding, &b.adding_count);
    read_ids(k, vector, "target_removing", &b.removing, &b.removing_count);
    read_ids(k, vector, "unclean_shutdown", &b.unclean, &b.unclean_count);
    if (json_object_get(vector, "target_recovery"))
        b.recovery =
            text_is(vector, "target_recovery", "RECOVERING") ? RECOVERY_RECOVERING : RECOVERY_RECOVERED;
    if (json_object_get(vector, "set_directory"))
        partition_change__set_directory(&b, number(vector, "set_directory_of"),
                                        uuid_of(json_object_get(vector, "set_directory")));
    (void)partition_change__finish(&b, &k->records);
    if (text_is(vector, "why", "random")) // these ask for what no caller does, such as an ISR of strangers
        cluster_replay(k);
    else
        cluster_commit(k);
}

static const char *list_text(struct arena *arena, const broker_id *ids, int32_t count)
{
    const char *text = "";
    for (int32_t i = 0; i < count; i++)
        text = arena_printf(arena, "%s%d,", text, ids[i]);
    return text;
}

// The ELR is a set of replicas (Kafka also keeps former replicas in it). Reserved directories are all alike.
static const char *describe(struct cluster *k, partition_id index, bool with_elr)
{
    struct arena *a = &k->arena;
    const struct image_partition *p = cluster_part(k, "t", index), *before = cluster_part(k, "t", 2);
    unsigned elr = 0;
    for (int32_t i = 0; with_elr && i < p->replicas_count; i++)
        if (partition_has_replica(before, p->ids[i]) &&
            broker_list_has(broker_list_of(partition_elr(p), p->elr_count), p->ids[i]))
            elr |= 1U << i;
    const char *text = arena_printf(
        a, "leader=%d epoch=%d recovery=%d replicas=%s isr=%s elr=%#x last=%s adding=%s removing=%s",
        p->leader, p->epoch, p->recovery, list_text(a, p->ids, p->replicas_count),
        list_text(a, partition_isr(p), p->isr_count), elr,
        list_text(a, partition_last_elr(p), p->last_elr_count),
        list_text(a, partition_adding(p), p->adding_count),
        list_text(a, partition_removing(p), p->removing_count));
    for (uint32_t i = 0; i < p->replicas_count; i++) {
        char dir[UUID_TEXT_BYTES] = "-";
        if (!uuid_is_reserved(partition_directory(p, i)))
            uuid_format(partition_directory(p, i), dir);
        text = arena_printf(a, "%s %s", text, dir);
    }
    return text;
}

// Kafka never ends a reassignment that adds a replica which is not to stay. Kraft leaves a cancelled move in
// that state, so it must (core/controller/moves/reassignment.h).
static bool ends_what_kafka_cannot(struct cluster *k)
{
    const struct image_partition *theirs = cluster_part(k, "t", 1);
    struct broker_list staying =
        broker_list_minus(&k->arena, PARTITION_LIST(theirs, replicas), PARTITION_LIST(theirs, removing));
    const struct image_partition *ours = cluster_part(k, "t", 0);
    return broker_list_missing(PARTITION_LIST(theirs, adding), staying) > 0 && !partition_reassigning(ours) &&
           ours->replicas_count == staying.count &&
           broker_list_missing(staying, PARTITION_LIST(ours, replicas)) == 0;
}

static bool names_a_removed_replica(const struct image_partition *p)
{
    return p->leader != LEADER_NONE
               ? !partition_has_replica(p, p->leader)
               : p->last_elr_count == 1 && !partition_has_replica(p, partition_last_elr(p)[0]);
}

// Kafka remembers a last leader that a move has removed, and elects it although it has no replica.
static bool avoids_a_removed_leader(struct cluster *k)
{
    const struct image_partition *ours = cluster_part(k, "t", 0), *theirs = cluster_part(k, "t", 1);
    return names_a_removed_replica(theirs) && ours->replicas_count == theirs->replicas_count &&
           (theirs->leader != LEADER_NONE
                ? ours->leader == LEADER_NONE || partition_has_replica(ours, ours->leader)
                : ours->leader == LEADER_NONE && !names_a_removed_replica(ours));
}

// Under a minimum of 1, Kafka leaves replicas eligible beside the one that it elects, which commits alone.
static bool leaves_none_eligible(struct cluster *k)
{
    const struct image_partition *ours = cluster_part(k, "t", 0), *before = cluster_part(k, "t", 2);
    bool commits_alone = k->opts.min_insync_replicas == 1 || before->replicas_count == 1;
    return commits_alone && ours->leader != before->leader && ours->isr_count == 1 && ours->elr_count == 0 &&
           strcmp(describe(k, 0, false), describe(k, 1, false)) == 0;
}

static bool agrees(const json_t *vector)
{
    struct cluster k;
    cluster_init(&k);
    set_up(&k, vector);
    change(&k, vector);
    const char *ours = describe(&k, 0, true), *theirs = describe(&k, 1, true);
    bool same = strcmp(ours, theirs) == 0 || ends_what_kafka_cannot(&k) || avoids_a_removed_leader(&k) ||
                leaves_none_eligible(&k);
    if (!same)
        print_message("case %d\n  Kraft: %s\n  Kafka: %s\n", number(vector, "case"), ours, theirs);
    cluster_fini(&k);
    return same;
}

static void every_change_has_the_same_result_as_in_kafka(void **state)
{
    char path[1024];
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/vectors/elections.jsonl", shared ? shared : ".");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    int cases = 0, agreed = 0;
    for (json_t *vector; (vector = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; cases++) {
        agreed += agrees(vector);
        json_decref(vector);
    }
    assert_true(cases > 0 && feof(file));
    (void)fclose(file);
    assert_int_equal(agreed, cases);
}

TEST_GROUP("election_vectors")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_change_has_the_same_result_as_in_kafka),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
