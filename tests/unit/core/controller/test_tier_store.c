// SPDX-License-Identifier: Apache-2.0
// Commits of remote heads: fencing, deleted heads, the gate, and the configs and brokers that heads rule out.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/config/resolve.h"
#include "core/controller/tier/tier_store.h"
#include "core/protocol/gen/commit_remote_heads_request.h"
#include "core/protocol/gen/commit_remote_heads_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define PAIRS_MAX 8

static struct cluster k;
static struct uuid topic;
static struct config_values file;
static struct kp_commit_remote_heads_response answer;

static void info(void *data, const struct image *img, int8_t type, struct slice key,
                 const struct image_config_entry *entries, int32_t count, struct arena *arena,
                 struct controller_config_info *out)
{
    *out = (struct controller_config_info){.known = true};
}

static int validate(void *data, const struct image *img, int8_t type, struct slice name,
                    const struct image_config_entry *entries, int32_t count, struct errmsg *msg)
{
    struct config_pair pairs[PAIRS_MAX];
    for (int32_t i = 0; i < count; i++)
        pairs[i] = (struct config_pair){entries[i].key, entries[i].value};
    return config_check_resource(CONFIG_KIND_TOPIC, false, pairs, (size_t)count,
                                 &(struct config_chain){.file = &file}, msg);
}

static int start(void **state)
{
    static const struct config_validator validator = {.info = info, .validate = validate};
    cluster_init(&k);
    cluster_brokers(&k, 1, 2);
    cluster_create_on(&k, "t", (int32_t[]){1, 2}, 2);
    assert_int_equal(cluster_create(&k, "__consumer_offsets", 1, 1), KE_NONE);
    topic = topic_id(image_topic_named(k.img, SLICE_LIT("t")));
    config_values_init(&file);
    assert_int_equal(config_values_add_file(&file, SLICE_LIT("remote.log.storage.system.enable=true"), NULL),
                     0);
    k.opts.configs = &validator;
    return 0;
}

static int stop(void **state)
{
    config_values_fini(&file);
    cluster_fini(&k);
    return 0;
}

static struct remote_head head_at(int64_t sequence, uint64_t nonce)
{
    return (struct remote_head){.id = {sequence, nonce},
                                .branch = 9,
                                .end = 10 * sequence,
                                .bytes = 100,
                                .objects = sequence,
                                .manifest = {{"cluster", topic, 9}, {sequence, nonce}}};
}

static struct remote_head current(void)
{
    struct remote_head head;
    (void)tier_head_of(k.img, topic, 0, &head);
    return head;
}

static struct kp_commit_remote_heads_request *request(broker_id id, struct remote_id previous,
                                                      struct remote_head next)
{
    struct kp_commit_remote_heads_request *in = arena_zalloc(&k.arena, sizeof *in);
    const struct image_partition *p = cluster_part(&k, "t", 0);
    in->broker_id = id;
    in->broker_epoch = image_broker(k.img, id)->epoch;
    in->commits = arena_zalloc(&k.arena, 2 * sizeof *in->commits);
    in->commits_count = 1;
    in->commits[0] = (struct kp_commit_remote_heads_request_commit){
        .topic_id = topic,
        .leader_epoch = p ? p->epoch : 0,
        .previous_sequence = previous.sequence,
        .previous_nonce = (int64_t)previous.nonce,
        .head = remote_head_format(&next, arena_alloc(&k.arena, REMOTE_HEAD_TEXT_BYTES))};
    return in;
}

static int send_request(const struct kp_commit_remote_heads_request *in)
{
    controller_commit_remote_heads(cluster_op(&k), in, &answer, &k.records);
    cluster_commit(&k);
    return answer.error_code ? answer.error_code : answer.results[0].error_code;
}

static int commit(struct remote_head next)
{
    return send_request(request(1, current().id, next));
}

static void release(struct remote_head last)
{
    struct kp_commit_remote_heads_request *in = request(2, last.id, last);
    in->commits[0].release = true;
    assert_int_equal(send_request(in), KE_NONE);
}

static int set(const char *name, const char *key, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config wish = {.name = slice_str(key),
                                                                         .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource r = {.resource_type =
                                                                                CONFIG_RESOURCE_TOPIC,
                                                                            .resource_name = slice_str(name),
                                                                            .configs = &wish,
                                                                            .configs_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(
        cluster_op(&k), &(struct kp_incremental_alter_configs_request){.resources = &r, .resources_count = 1},
        &out, &k.records);
    cluster_commit(&k);
    return out.responses[0].error_code;
}

static void only_the_current_leader_replaces_the_current_head(void **state)
{
    struct kp_commit_remote_heads_request *first = request(1, current().id, head_at(1, 11));
    assert_int_equal(send_request(first), KE_NONE);
    assert_int_equal(send_request(first), KE_NONE); // its answer was lost
    assert_int_equal(k.records.count, 0);
    assert_int_equal(send_request(request(1, (struct remote_id){1, 12}, head_at(2, 21))),
                     KE_INVALID_UPDATE_VERSION);
    assert_false(answer.results[0].unchanged);
    assert_int_equal(send_request(request(2, current().id, head_at(2, 21))), KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(commit(head_at(1, 13)), KE_INVALID_REQUEST);

    struct kp_commit_remote_heads_request *late = request(1, current().id, head_at(2, 21));
    late->broker_epoch--;
    assert_int_equal(send_request(late), KE_STALE_BROKER_EPOCH);
    late->broker_epoch++;
    cluster_gone(&k, 1);
    assert_int_equal(send_request(late), KE_FENCED_LEADER_EPOCH);
    assert_true(answer.results[0].unchanged && current().id.nonce == 11);
}

static void bad_commits_change_nothing(void **state)
{
    struct remote_head next = head_at(1, 11);
    next.start = 5;
    struct kp_commit_remote_heads_request *twice = request(1, current().id, next);
    twice->commits[twice->commits_count++] = request(1, current().id, head_at(1, 12))->commits[0];
    assert_int_equal(send_request(twice), KE_NONE);
    assert_int_equal(answer.results[1].error_code, KE_INVALID_REQUEST);
    assert_int_equal(commit(head_at(2, 21)), KE_INVALID_REQUEST); // lowers the start
    twice->commits[0].head = SLICE_LIT("1 2 3");
    twice->commits_count = 1;
    assert_int_equal(send_request(twice), KE_INVALID_REQUEST);
    assert_int_equal(current().id.nonce, 11);
}

// However many commits there were, the metadata holds one head and the deleted heads that are not released.
static void deleted_heads_stay_until_they_are_released(void **state)
{
    struct remote_head last;
    for (int64_t sequence = 1; sequence <= 20; sequence++)
        assert_int_equal(commit(head_at(sequence, 1)), KE_NONE);
    release(current());
    assert_int_equal(tier_section(k.img, topic, 0)->entries_count, 1);
    assert_false(tier_deleted_head_of(k.img, topic, 0, &last));

    assert_int_equal(commit((struct remote_head){.id = {21, 1}, .last_epoch = -1}), KE_NONE);
    assert_true(tier_deleted_head_of(k.img, topic, 0, &last) && last.id.sequence == 20);
    struct slice name = SLICE_LIT("t");
    struct kp_delete_topics_response out;
    controller_delete_topics(cluster_op(&k),
                             &(struct kp_delete_topics_request){.topic_names = &name, .topic_names_count = 1},
                             5, &out, &k.records);
    cluster_commit(&k);
    assert_int_equal(commit(head_at(22, 1)), KE_UNKNOWN_TOPIC_ID);
    release(last);
    assert_true(tier_deleted_head_of(k.img, topic, 0, &last) && last.id.sequence == 21);
    release(last);
    assert_null(tier_section(k.img, topic, 0));
}

static void kafka_brokers_and_remote_records_exclude_each_other(void **state)
{
    struct kp_broker_registration_request *old = cluster_registration(&k, 3, 103, NULL);
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(&k, old), KE_NONE);
    assert_int_equal(commit(head_at(1, 1)), KE_UNSUPPORTED_VERSION);
    assert_int_equal(cluster_register(&k, cluster_registration(&k, 3, 104, NULL)), KE_NONE);
    assert_int_equal(commit(head_at(1, 1)), KE_NONE);
    assert_int_equal(cluster_register(&k, old), KE_UNSUPPORTED_VERSION);
    assert_int_equal(commit((struct remote_head){.id = {2, 1}, .last_epoch = -1}), KE_NONE);
    assert_int_equal(cluster_register(&k, old), KE_NONE);
}

static void the_keys_of_a_tiered_topic_must_agree(void **state)
{
    assert_int_equal(set("__consumer_offsets", "remote.storage.enable", "true"), KE_INVALID_CONFIG);
    assert_int_equal(set("t", "remote.storage.enable", "true"), KE_NONE);
    assert_int_equal(set("t", "retention.bytes", "1000"), KE_NONE);
    assert_int_equal(set("t", "local.retention.ms", "5000"), KE_NONE);
    const char *const refused[][2] = {{"cleanup.policy", "delete,compact"}, {"local.retention.bytes", "1001"},
                                      {"local.retention.bytes", "-1"},      {"retention.ms", "4999"},
                                      {"remote.copy.lag.ms", "5001"},       {"remote.copy.lag.bytes", "1001"},
                                      {"remote.log.copy.disable", "true"}};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_int_equal(set("t", refused[i][0], refused[i][1]), KE_INVALID_CONFIG);
    assert_int_equal(set("t", "retention.ms", "5000"), KE_NONE);
    assert_int_equal(set("t", "remote.log.copy.disable", "true"), KE_NONE);
}

static void remote_records_go_only_by_consent(void **state)
{
    assert_int_equal(commit(head_at(1, 1)), KE_NONE);
    assert_int_equal(set("t", "cleanup.policy", "compact"),
                     KE_INVALID_CONFIG); // the key was lost in a restore
    assert_int_equal(set("t", "remote.storage.enable", "true"), KE_NONE);
    assert_int_equal(set("t", "remote.storage.enable", "false"), KE_INVALID_CONFIG);
    assert_int_equal(set("t", "remote.log.delete.on.disable", "true"), KE_NONE);
    assert_int_equal(set("t", "remote.storage.enable", "false"), KE_NONE);
}

static void what_an_older_release_accepted_stays_changeable(void **state)
{
    cluster_set_config(&k, CONFIG_RESOURCE_TOPIC, "t", "remote.storage.enable", "true");
    cluster_set_config(&k, CONFIG_RESOURCE_TOPIC, "t", "cleanup.policy", "compact");
    assert_int_equal(set("t", "segment.ms", "60000"), KE_NONE);
    assert_int_equal(set("t", "remote.storage.enable", "false"), KE_NONE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

TEST_GROUP("tier_store")
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_current_leader_replaces_the_current_head),
        TEST(bad_commits_change_nothing),
        TEST(deleted_heads_stay_until_they_are_released),
        TEST(kafka_brokers_and_remote_records_exclude_each_other),
        TEST(the_keys_of_a_tiered_topic_must_agree),
        TEST(remote_records_go_only_by_consent),
        TEST(what_an_older_release_accepted_stays_changeable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
