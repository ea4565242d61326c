// SPDX-License-Identifier: Apache-2.0
// The dead-letter writer on whole nodes in virtual time. Broker 11 leads "jobs", and the group "g" gives up
// on records of its partition 2.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "core/record/builder.h"
#include "core/server/share/dead_letters.h"
#include "tests/unit/core/server/tier_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_MS 30000
#define SOURCE_PARTITION 2
#define WRITES_MAX 20
#define LETTERS_MAX 64
#define GUARD "errors.deadletterqueue.group.enable"
#define TOPIC_KEY "errors.deadletterqueue.topic.name"
#define COPY_KEY "errors.deadletterqueue.copy.record.enable"
#define REJECTED(first, last) ((struct dead_letter_range[]){{first, last, 1, false}})

struct attempt {
    struct dead_letter_write write;
    struct fixture *f;
};

struct letter {
    struct slice key, value;
    char headers[400]; // NAME=VALUE, each followed by a space
};

struct fixture {
    const char *source; // the topic whose records are rejected
    partition_id partition;
    struct sim_node *leader; // of that partition
    struct attempt attempts[WRITES_MAX];
    int count, outstanding;             // of `attempts`
    struct letter letters[LETTERS_MAX]; // that were read
    int letters_count;
    enum codec codec; // of their last batch
};

// ---- administration

static void *ask(struct fixture *f, node_id to, int16_t api, int16_t version, const void *request)
{
    void *response = nodes_ask(&nodes, nodes_get(&nodes, to), api, version, request, LONG_MS);
    assert_non_null(response);
    world_run(nodes.world, 600); // until every broker knows of a change
    return response;
}

static void create_topic(struct fixture *f, const char *name, int32_t partitions, broker_id on)
{
    struct kp_create_topics_request_creatable_replica_assignment places[3];
    for (int32_t i = 0; i < partitions; i++)
        places[i] = (typeof(*places)){.partition_index = i, .broker_ids = &on, .broker_ids_count = 1};
    struct kp_create_topics_request_creatable_topic t = {.name = slice_str(name),
                                                         .num_partitions = -1,
                                                         .replication_factor = -1,
                                                         .assignments = places,
                                                         .assignments_count = partitions};
    struct kp_create_topics_request q = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    struct kp_create_topics_response *r = ask(f, 11, KP_API_CREATE_TOPICS, 7, &q);
    assert_int_equal(r->topics[0].error_code, KE_NONE);
}

static void configure(struct fixture *f, int8_t type, const char *name, const char *key, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config c = {.name = slice_str(key),
                                                                      .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = type, .resource_name = slice_str(name), .configs = &c, .configs_count = 1};
    struct kp_incremental_alter_configs_request q = {.resources = &resource, .resources_count = 1};
    struct kp_incremental_alter_configs_response *r = ask(f, 11, KP_API_INCREMENTAL_ALTER_CONFIGS, 1, &q);
    assert_int_equal(r->responses[0].error_code, KE_NONE);
}

static void configure_group(struct fixture *f, const char *key, const char *value)
{
    configure(f, CONFIG_RESOURCE_GROUP, "g", key, value);
}

static void configure_queue(struct fixture *f, const char *key, const char *value)
{
    configure(f, CONFIG_RESOURCE_TOPIC, "dlq.jobs", key, value);
}

// `queue_on` is the broker that has the one partition of "dlq.jobs"; 0: the topic does not exist.
static void set_up_group(struct fixture *f, broker_id queue_on)
{
    f->leader = nodes_get(&nodes, 11);
    struct kp_update_features_request_feature_update_key level = {
        .feature = SLICE_LIT("share.version"), .max_version_level = 2, .upgrade_type = 1};
    struct kp_update_features_request q = {
        .timeout_ms = LONG_MS, .feature_updates = &level, .feature_updates_count = 1};
    assert_int_equal(
        ((struct kp_update_features_response *)ask(f, 11, KP_API_UPDATE_FEATURES, 2, &q))->error_code,
        KE_NONE);
    configure_group(f, TOPIC_KEY, "dlq.jobs");
    if (queue_on != 0) {
        create_topic(f, "dlq.jobs", 1, queue_on);
        configure_queue(f, GUARD, "true");
    }
}

static void start(struct fixture *f, uint64_t seed, broker_id queue_on)
{
    *f = (struct fixture){.source = "jobs", .partition = SOURCE_PARTITION};
    nodes_init(&nodes, seed, 1, 2, false, NULL);
    nodes_start_all(&nodes);
    assert_true(nodes_wait_running(&nodes, LONG_MS));
    create_topic(f, f->source, SOURCE_PARTITION + 1, 11);
    set_up_group(f, queue_on);
}

// ---- records

// One batch whose values have these sizes. Every key is "key".
static void produce(struct fixture *f, enum codec codec, const size_t *sizes, size_t count)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.codec = codec;
    struct builder b;
    builder_init(&b, &options);
    for (size_t i = 0; i < count; i++)
        builder_append(&b, world_host_wall(f->leader->host), SLICE_LIT("key"),
                       slice_of(memset(arena_alloc(&nodes.arena, sizes[i]), 'v', sizes[i]), sizes[i]), NULL,
                       0);
    struct kp_produce_request_partition_produce_data p = {.index = SOURCE_PARTITION};
    assert_int_equal(builder_finish(&b, &p.records.bytes, NULL), 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("jobs"), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request q = {
        .acks = -1, .timeout_ms = LONG_MS, .topic_data = &t, .topic_data_count = 1};
    struct kp_produce_response *r = ask(f, 11, KP_API_PRODUCE, 9, &q);
    assert_int_equal(r->responses[0].partition_responses[0].error_code, KE_NONE);
    builder_fini(&b);
}

static void keep_letter(struct fixture *f, const struct record *r)
{
    assert_true(f->letters_count < LETTERS_MAX);
    struct letter *l = &f->letters[f->letters_count++];
    *l = (struct letter){.key = arena_dup_slice(&nodes.arena, r->key),
                         .value = arena_dup_slice(&nodes.arena, r->value)};
    struct slice rest = r->headers;
    for (struct record_header h; record_header_next(&rest, &h);) {
        size_t used = strlen(l->headers);
        (void)snprintf(l->headers + used, sizeof l->headers - used, SLICE_FMT "=" SLICE_FMT " ",
                       SLICE_ARG(h.key), SLICE_ARG(h.value));
    }
}

static void read_letters(struct fixture *f, partition_id partition)
{
    const struct image_topic *topic = image_topic_named(f->leader->server->published, SLICE_LIT("dlq.jobs"));
    struct kp_fetch_request q;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&q);
    kp_fetch_request_fetch_partition_init(&p);
    p.partition = partition;
    p.partition_max_bytes = q.max_bytes = 1 << 24;
    q.topics = &(struct kp_fetch_request_fetch_topic){
        .topic = SLICE_LIT("dlq.jobs"), .partitions = &p, .partitions_count = 1};
    q.topics_count = 1;
    struct kp_fetch_response *r = ask(f, topic_partition(topic, partition)->leader, KP_API_FETCH, 12, &q);
    f->letters_count = 0;
    for (struct batch_iter b = batch_iter_of(r->responses[0].partitions[0].records.bytes);
         batch_iter_next(&b);) {
        struct record_iter it;
        record_iter_init(&it, b.batch, NULL, NULL);
        for (struct record record; record_iter_next(&it, &record, NULL) == 0;)
            keep_letter(f, &record);
        record_iter_fini(&it);
        f->codec = batch_codec(b.batch);
    }
}

// The letters are about offsets 0, 1, 2 and so on. Size 0 stands for one without key and value.
static void expect_copies(struct fixture *f, const size_t *sizes, int count)
{
    read_letters(f, 0);
    assert_int_equal(f->letters_count, count);
    for (int i = 0; i < count; i++) {
        const struct letter *l = &f->letters[i];
        assert_non_null(strstr(l->headers, arena_printf(&nodes.arena, ".offset=%d ", i)));
        assert_int_equal(l->value.len, sizes[i]);
        assert_true(slice_equal(l->key, sizes[i] > 0 ? SLICE_LIT("key") : SLICE_NULL));
    }
}

// ---- attempts

static void attempt_done(struct dead_letter_write *w)
{
    LIST_ENTRY(w, struct attempt, write)->f->outstanding--;
}

static void start_attempts(void *data)
{
    struct fixture *f = data;
    for (int i = 0; i < f->count; i++)
        dead_letters_write(&f->leader->server->broker.loops[0], &f->attempts[i].write);
    assert_int_equal(f->outstanding, f->count);
}

static void begin(struct fixture *f, int times, const struct dead_letter_range *ranges, int32_t count)
{
    struct uuid source = topic_id(image_topic_named(f->leader->server->published, slice_str(f->source)));
    f->count = f->outstanding = times;
    for (int i = 0; i < times; i++)
        f->attempts[i] = (struct attempt){{.key = {SLICE_LIT("g"), source, f->partition},
                                           .ranges = ranges,
                                           .ranges_count = count,
                                           .done = attempt_done},
                                          f};
    assert_true(world_call(world_host_node(f->leader->host), start_attempts, f));
}

static bool all_done(void *data)
{
    return ((struct fixture *)data)->outstanding == 0;
}

static const struct dead_letter_write *attempt(struct fixture *f, const struct dead_letter_range *ranges,
                                               int32_t count)
{
    begin(f, 1, ranges, count);
    assert_true(world_run_until(nodes.world, LONG_MS, all_done, f));
    return &f->attempts[0].write;
}

static void expect_failure(struct fixture *f, int16_t error, const char *reason)
{
    const struct dead_letter_write *w = attempt(f, REJECTED(0, 0), 1);
    assert_int_equal(w->error, error);
    assert_non_null(strstr(w->reason, reason));
}

// Returns the attempts that it took.
static int write_all(struct fixture *f, log_offset last)
{
    int attempts = 0;
    for (log_offset next = 0; next <= last; attempts++) {
        const struct dead_letter_write *w = attempt(f, REJECTED(next, last), 1);
        assert_true(w->error == KE_NONE && w->written_last >= next);
        next = w->written_last + 1;
    }
    return attempts;
}

static struct dead_letter_figures figures(struct fixture *f)
{
    return dead_letters_figures(&f->leader->server->broker);
}

// ---- tests

static void letters_have_kafkas_headers_and_follow_the_topics_rules_on_any_broker(void **state)
{
    for (broker_id on = 11; on <= 12; on++) {
        struct fixture f;
        start(&f, 1, 0);
        create_topic(&f, "dlq.jobs", 2, on);
        configure_queue(&f, GUARD, "true");
        configure_queue(&f, "compression.type", "lz4");
        const struct dead_letter_write *w =
            attempt(&f, (struct dead_letter_range[]){{3, 4, 1, false}, {9, 9, 5, true}}, 2);
        assert_true(w->error == KE_NONE && w->written_last == 9);
        read_letters(&f, 0);
        assert_true(f.letters_count == 3 && f.codec == CODEC_LZ4);
        assert_true(slice_is_null(f.letters[0].key) && slice_is_null(f.letters[0].value));
        assert_string_equal(
            f.letters[1].headers,
            "__dlq.errors.topic=jobs __dlq.errors.partition=2 __dlq.errors.offset=4 __dlq.errors.group=g "
            "__dlq.errors.delivery.count=1 __dlq.errors.message=Offset rejected by client. ");
        assert_non_null(
            strstr(f.letters[2].headers, "count=5 __dlq.errors.message=Offset delivery count exceeded"));
        assert_true(figures(&f).written == 3 && figures(&f).uncopied == 0);
        nodes_free(&nodes);
    }
}

static void nothing_is_written_until_both_guards_allow_it(void **state)
{
    struct fixture f;
    start(&f, 2, 0);
    expect_failure(&f, KE_UNKNOWN_TOPIC_OR_PARTITION, "create the dead-letter topic");
    create_topic(&f, "dlq.jobs", 1, 11);
    expect_failure(&f, KE_POLICY_VIOLATION, GUARD);
    configure_queue(&f, GUARD, "true");
    configure(&f, CONFIG_RESOURCE_BROKER, "", TOPIC_KEY ".prefix", "dead.");
    expect_failure(&f, KE_INVALID_TOPIC_EXCEPTION, "prefix");
    configure(&f, CONFIG_RESOURCE_BROKER, "", TOPIC_KEY ".prefix", "");
    configure_queue(&f, "cleanup.policy", "compact");
    expect_failure(&f, KE_INVALID_RECORD, "cleanup.policy");
    configure_queue(&f, "cleanup.policy", "delete");
    configure_queue(&f, "max.message.bytes", "100");
    expect_failure(&f, KE_MESSAGE_TOO_LARGE, "max.message.bytes");
    configure_queue(&f, "max.message.bytes", "1000");
    assert_int_equal(write_all(&f, 0), 1);
    expect_copies(&f, (size_t[]){0}, 1);
    configure_group(&f, TOPIC_KEY, "");
    expect_failure(&f, KE_INVALID_CONFIG, "no dead-letter topic");
    assert_true(figures(&f).attempts == 7 && figures(&f).failures == 6);
    nodes_free(&nodes);
}

static void the_topic_is_created_with_its_guard_if_the_broker_allows_it(void **state)
{
    struct fixture f;
    start(&f, 3, 0);
    configure(&f, CONFIG_RESOURCE_BROKER, "", "errors.deadletterqueue.auto.create.topics.enable", "true");
    configure_group(&f, TOPIC_KEY, "payments");
    expect_failure(&f, KE_INVALID_TOPIC_EXCEPTION, "prefix");
    assert_false(node_has_topic(f.leader, "payments"));
    configure_group(&f, TOPIC_KEY, "dlq.jobs");
    (void)attempt(&f, REJECTED(0, 0), 1); // the new leader may not know its partition yet
    assert_int_equal(write_all(&f, 0), 1);
    assert_true(slice_equal_str(image_config_value(f.leader->server->published, CONFIG_RESOURCE_TOPIC,
                                                   SLICE_LIT("dlq.jobs"), SLICE_LIT(GUARD)),
                                "true"));
    nodes_free(&nodes);
}

static void copies_are_split_to_fit_the_topic_and_what_cannot_fit_keeps_its_headers(void **state)
{
    for (broker_id on = 11; on <= 12; on++) {
        struct fixture f;
        start(&f, 4, on);
        configure_group(&f, COPY_KEY, "true");
        configure_queue(&f, "max.message.bytes", "3000");
        produce(&f, CODEC_NONE, (size_t[]){10, 2000, 2001}, 3);
        produce(&f, CODEC_GZIP, (size_t[]){2900, 2002, 20}, 3);
        assert_int_equal(write_all(&f, 5), 3);
        expect_copies(&f, (size_t[]){10, 2000, 2001, 0, 2002, 20}, 6);
        assert_int_equal(figures(&f).uncopied, 1);
        nodes_free(&nodes);
    }
}

static void a_record_that_unpacks_to_a_huge_size_is_never_held(void **state)
{
    struct fixture f;
    start(&f, 5, 12);
    configure_group(&f, COPY_KEY, "true");
    produce(&f, CODEC_ZSTD, (size_t[]){10, 2 << 20, 11, 40 << 20, 12}, 5);
    produce(&f, CODEC_NONE, (size_t[]){13}, 1);
    (void)write_all(&f, 5);
    expect_copies(&f, (size_t[]){10, 0, 11, 0, 0, 13}, 6);
    assert_true(world_host_memory_peak(f.leader->host) < 30 << 20);
    nodes_free(&nodes);
}

static void a_deleted_record_gets_its_letter_and_an_unwritten_one_does_not(void **state)
{
    struct fixture f;
    start(&f, 6, 11);
    configure_group(&f, COPY_KEY, "true");
    expect_failure(&f, KE_OFFSET_NOT_AVAILABLE, "not readable yet");
    produce(&f, CODEC_NONE, (size_t[]){10, 11}, 2);
    produce(&f, CODEC_NONE, (size_t[]){12}, 1);
    struct kp_delete_records_request_delete_records_partition p = {.partition_index = SOURCE_PARTITION,
                                                                   .offset = 2};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT("jobs"), .partitions = &p, .partitions_count = 1};
    (void)ask(&f, 11, KP_API_DELETE_RECORDS, 2,
              &(struct kp_delete_records_request){.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS});
    assert_int_equal(write_all(&f, 2), 1);
    expect_copies(&f, (size_t[]){0, 0, 12}, 3);
    nodes_free(&nodes);
}

static void a_tiered_record_is_copied_once_the_store_answers(void **state)
{
    struct fixture f = {.source = "t"};
    tier_start(1, "", "local.retention.ms=1000");
    set_up_group(&f, 11);
    configure_group(&f, COPY_KEY, "true");
    tier_produce_keys("abcdefg");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_local_start() >= 4);
    bucket.down = true;
    expect_failure(&f, KE_KAFKA_STORAGE_ERROR, "cannot be read");
    bucket.down = false;
    tier_run(TIER_SETTLE_MS);
    (void)write_all(&f, 6);
    read_letters(&f, 0);
    assert_true(f.letters_count == 7 && figures(&f).uncopied == 0);
    for (int i = 0; i < f.letters_count; i++)
        assert_true(f.letters[i].key.data[0] == 'a' + i && f.letters[i].value.len == TIER_VALUE_BYTES);
}

static void stop_server(void *node)
{
    server_stop(((struct sim_node *)node)->server);
}

static void many_attempts_take_turns_and_all_end_when_a_broker_does(void **state)
{
    struct fixture f;
    const struct dead_letter_range *first = REJECTED(0, 0);
    start(&f, 7, 12);
    begin(&f, WRITES_MAX, first, 1);
    assert_true(world_run_until(nodes.world, LONG_MS, all_done, &f));
    read_letters(&f, 0);
    assert_int_equal(f.letters_count, WRITES_MAX);

    world_pause(nodes_get(&nodes, 12)->host);
    begin(&f, WRITES_MAX, first, 1);
    assert_true(world_run_until(nodes.world, LONG_MS, all_done, &f));
    assert_int_equal(figures(&f).failures, WRITES_MAX);
    expect_failure(&f, KE_LEADER_NOT_AVAILABLE, "no leader");

    world_resume(nodes_get(&nodes, 12)->host);
    world_run(nodes.world, LONG_MS);
    configure_group(&f, COPY_KEY, "true");
    begin(&f, WRITES_MAX, first, 1); // they wait for a record that nobody has produced
    world_run(nodes.world, 100);
    assert_int_equal(f.outstanding, WRITES_MAX);
    assert_true(world_call(world_host_node(f.leader->host), stop_server, f.leader));
    assert_true(world_run_until(nodes.world, 2000, all_done, &f));
    nodes_free(&nodes);
}

TEST_GROUP("dead_letters")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(letters_have_kafkas_headers_and_follow_the_topics_rules_on_any_broker),
        cmocka_unit_test(nothing_is_written_until_both_guards_allow_it),
        cmocka_unit_test(the_topic_is_created_with_its_guard_if_the_broker_allows_it),
        cmocka_unit_test(copies_are_split_to_fit_the_topic_and_what_cannot_fit_keeps_its_headers),
        cmocka_unit_test(a_record_that_unpacks_to_a_huge_size_is_never_held),
        cmocka_unit_test(a_deleted_record_gets_its_letter_and_an_unwritten_one_does_not),
        cmocka_unit_test_teardown(a_tiered_record_is_copied_once_the_store_answers, tier_teardown),
        cmocka_unit_test(many_attempts_take_turns_and_all_end_when_a_broker_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
