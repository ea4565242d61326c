// SPDX-License-Identifier: Apache-2.0
// What the controller refuses for a protected topic, and what it lets through.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/config_gate.h"
#include "core/metadata/protection.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define ON PROTECTED_KEY "=true"
#define OFF PROTECTED_KEY "=false"
#define EDITS_MAX 4
#define OK KE_NONE
#define REFUSED KE_POLICY_VIOLATION

typedef struct kp_incremental_alter_configs_request_alter_configs_resource resource;

// `name` is a topic, a broker's id or empty. `edits` is "a=1 b", where a key without a value is deleted.
static resource edit(struct cluster *k, const char *name, const char *edits)
{
    resource r = {.resource_type = name[0] >= 'a' ? CONFIG_RESOURCE_TOPIC : CONFIG_RESOURCE_BROKER,
                  .resource_name = slice_str(name),
                  .configs = arena_zalloc(&k->arena, EDITS_MAX * sizeof *r.configs)};
    for (const char *at = edits; *at; r.configs_count++) {
        size_t all = strcspn(at, " ");
        size_t key = strcspn(at, "= ");
        r.configs[r.configs_count].name = slice_of(at, key);
        r.configs[r.configs_count].config_operation = (int8_t)(key == all); // 1 is DELETE
        r.configs[r.configs_count].value = key < all ? slice_of(at + key + 1, all - key - 1) : SLICE_NULL;
        at += all + (at[all] == ' ');
    }
    return r;
}

enum manner { CHANGE, VALIDATE, REPLACE };

// Returns the error of the last resource.
static int16_t send(struct cluster *k, enum manner manner, resource *resources, int32_t count)
{
    const struct kp_incremental_alter_configs_request in = {
        .resources = resources, .resources_count = count, .validate_only = manner == VALIDATE};
    struct kp_incremental_alter_configs_response out;
    (manner == REPLACE ? controller_alter_configs : controller_incremental_alter_configs)(cluster_op(k), &in,
                                                                                          &out, &k->records);
    if (count == 1 && out.responses[0].error_code != OK)
        assert_int_equal(k->records.count, 0);
    cluster_commit(k);
    return out.responses[count - 1].error_code;
}

static int16_t alter(struct cluster *k, enum manner manner, const char *name, const char *edits)
{
    resource r = edit(k, name, edits);
    return send(k, manner, &r, 1);
}

static int16_t delete (struct cluster *k, struct slice name, struct uuid id)
{
    struct kp_delete_topics_request_delete_topic_state topic = {.name = name, .topic_id = id};
    struct kp_delete_topics_response out;
    controller_delete_topics(cluster_op(k),
                             &(struct kp_delete_topics_request){.topics = &topic, .topics_count = 1}, 6, &out,
                             &k->records);
    cluster_commit(k);
    return out.responses[0].error_code;
}

// Broker 1 has a plain file, and so has broker 3, which holds no replica of t. That of broker 2 keeps 30
// days.
static int start(void **state)
{
    static struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 1);
    cluster_brokers(&k, 3, 3);
    struct kp_broker_registration_request *in = cluster_registration(&k, 2, 102, "r2");
    void *features = arena_zalloc(&k.arena, ((size_t)in->features_count + 2) * sizeof *in->features);
    in->features = memcpy(features, in->features, (size_t)in->features_count * sizeof *in->features);
    in->features[in->features_count++].name = SLICE_LIT(FEATURE_DEFAULT "log.retention.hours=720");
    in->features[in->features_count++].name = SLICE_LIT(FEATURE_DEFAULT "log.retention.bytes=no number");
    cluster_store_registration(&k, in); // as under Kafka's controller, so that its own file applies
    (void)cluster_beat(&k, 2, false, false);
    cluster_create_on(&k, "t", (int32_t[]){1, 2}, 2);
    assert_int_equal(alter(&k, CHANGE, "t", ON), OK);
    *state = &k;
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    return 0;
}

static void it_is_deleted_neither_by_name_nor_by_id_until_that_is_lifted(void **state)
{
    struct cluster *k = *state;
    struct uuid id = topic_id(image_topic_named(k->img, SLICE_LIT("t")));
    assert_int_equal(delete (k, SLICE_LIT("t"), UUID_ZERO), REFUSED);
    assert_int_equal(delete (k, SLICE_NULL, id), REFUSED);
    assert_int_equal(alter(k, CHANGE, "t", PROTECTED_KEY), OK);
    assert_int_equal(delete (k, SLICE_NULL, id), OK);
}

static void only_configs_that_keep_less_are_refused(void **state)
{
    static const struct {
        const char *name, *edits;
        int16_t error;
    } steps[] = {
        {"t", "retention.ms=1", REFUSED},
        {"t", "retention.ms=864000000", REFUSED}, // ten days are less than broker 2 keeps
        {"t", "retention.bytes=1000000", REFUSED},
        {"t", "cleanup.policy=compact", REFUSED},
        {"t", OFF " retention.ms=1", REFUSED},
        {"t", PROTECTED_KEY " retention.ms=1", REFUSED},
        {"", "log.retention.ms=864000000", REFUSED},
        {"", "log.cleanup.policy=compact", REFUSED},
        {"1", "log.retention.ms=1", REFUSED},
        {"1", "log.retention.ms=864000000", OK},
        {"1", "log.retention.ms", REFUSED},
        {"3", "log.retention.ms=1", OK},
        {"", "kraft.log.cleanup.paused=true", OK},
        {"", "kraft.log.cleanup.paused", OK},
        {"t", "segment.ms=1000 min.insync.replicas=2", OK},
        {"t", "retention.ms=-1 remote.storage.enable=true", OK},
        {"t", "remote.storage.enable=false remote.log.delete.on.disable=true", REFUSED},
        {"t", "retention.ms", REFUSED},
        {"", "log.retention.ms=1", OK},
        {"t", OFF, OK},
        {"t", ON " retention.ms=1", OK},
    };
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        if (alter(*state, VALIDATE, steps[i].name, steps[i].edits) != steps[i].error ||
            alter(*state, CHANGE, steps[i].name, steps[i].edits) != steps[i].error)
            fail_msg("step %zu: %s", i, steps[i].edits);
}

static void alter_configs_lifts_it_only_by_name(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(alter(k, REPLACE, "t", "retention.ms=-1"), REFUSED);
    assert_int_equal(alter(k, REPLACE, "t", ON " retention.ms=-1"), OK);
    assert_int_equal(alter(k, REPLACE, "t", ON), REFUSED);
    assert_int_equal(alter(k, REPLACE, "t", OFF), REFUSED);
    assert_int_equal(alter(k, REPLACE, "t", OFF " retention.ms=-1"), OK);
    assert_int_equal(alter(k, REPLACE, "t", "retention.ms=1"), OK);
}

// Each of the two resources would pass alone.
static void the_resources_of_a_request_are_judged_together(void **state)
{
    struct cluster *k = *state;
    for (int first = 0; first < 2; first++) {
        assert_int_equal(alter(k, CHANGE, "t", "retention.ms=-1"), OK);
        assert_int_equal(alter(k, CHANGE, "", "log.retention.ms=-1"), OK);
        resource both[2];
        both[first] = edit(k, "t", "retention.ms");
        both[!first] = edit(k, "", "log.retention.ms=1");
        assert_int_equal(send(k, CHANGE, both, 2), REFUSED);
    }
    assert_int_equal(
        send(k, CHANGE, (resource[]){edit(k, "t", OFF), edit(k, "", "log.retention.bytes=1")}, 2), REFUSED);
}

static void nothing_becomes_protected_beside_a_kafka_broker(void **state)
{
    struct cluster *k = *state;
    struct kp_broker_registration_request *old = cluster_registration(k, 4, 104, "r1");
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, old), OK);
    struct kp_create_topics_request *in = cluster_topic(k, "new", 1, 1);
    in->topics->configs = &(struct kp_create_topics_request_creatable_topic_config){
        .name = SLICE_LIT(PROTECTED_KEY), .value = SLICE_LIT("TRUE")};
    in->topics->configs_count = 1;
    assert_int_equal(cluster_create_with(k, in).error_code, KE_INVALID_CONFIG);
    assert_int_equal(alter(k, CHANGE, "t", "retention.ms=-1"), OK);
    assert_int_equal(alter(k, CHANGE, "t", "retention.ms=1"), REFUSED);
    assert_int_equal(alter(k, CHANGE, "t", OFF), OK);
    assert_int_equal(alter(k, CHANGE, "t", ON), KE_INVALID_CONFIG);
}

static void the_gate_names_the_broker_that_ignores_a_key(void **state)
{
    struct cluster *k = *state;
    assert_true(cluster_obeys(k->img, config_find(CONFIG_KIND_TOPIC, SLICE_LIT(PROTECTED_KEY)), NULL));
    struct kp_broker_registration_request *old = cluster_registration(k, 4, 104, "r1");
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, old), OK);
    struct errmsg why;
    assert_false(cluster_obeys(k->img, config_find(CONFIG_KIND_TOPIC, SLICE_LIT(PROTECTED_KEY)), &why));
    assert_non_null(strstr(why.text, "Broker 4 runs Apache Kafka, which cannot obey " PROTECTED_KEY));
    assert_true(cluster_obeys(k->img, config_find(CONFIG_KIND_TOPIC, SLICE_LIT("retention.ms")), NULL));
}

TEST_GROUP("protected_topics")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_deleted_neither_by_name_nor_by_id_until_that_is_lifted, start,
                                        stop),
        cmocka_unit_test_setup_teardown(only_configs_that_keep_less_are_refused, start, stop),
        cmocka_unit_test_setup_teardown(alter_configs_lifts_it_only_by_name, start, stop),
        cmocka_unit_test_setup_teardown(the_resources_of_a_request_are_judged_together, start, stop),
        cmocka_unit_test_setup_teardown(nothing_becomes_protected_beside_a_kafka_broker, start, stop),
        cmocka_unit_test_setup_teardown(the_gate_names_the_broker_that_ignores_a_key, start, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
