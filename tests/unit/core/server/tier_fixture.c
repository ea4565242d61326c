// SPDX-License-Identifier: Apache-2.0
// The bucket in memory, and the requests and checks of the tests of tiered storage.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/metadata/tier_heads.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/write_txn_markers_request.h"
#include "core/protocol/gen/write_txn_markers_response.h"
#include "core/record/builder.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/tier/head_copy.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/tier_fixture.h"

#define LONG_MS 60000
#define CONFIGS_MAX 16

struct bucket bucket;
struct nodes nodes;
static struct uuid topic;

// ---- the bucket -----------------------------------------------------------------------------------------
static struct bucket_object *find(const char *key)
{
    for (unsigned i = 0; i < bucket.count; i++)
        if (strcmp(bucket.objects[i].key, key) == 0)
            return &bucket.objects[i];
    return NULL;
}

static void erase(struct bucket_object *o)
{
    if (o) {
        free((void *)(uintptr_t)o->bytes.data);
        *o = bucket.objects[--bucket.count];
    }
}

void bucket_put(const char *key, struct slice bytes)
{
    erase(find(key));
    assert_true(bucket.count < BUCKET_OBJECTS_MAX);
    struct bucket_object *o = &bucket.objects[bucket.count++];
    (void)snprintf(o->key, sizeof o->key, "%s", key);
    o->bytes = slice_of(memcpy(malloc(bytes.len + 1), bytes.data, bytes.len), bytes.len);
}

bool bucket_has(const char *key)
{
    return find(key) != NULL;
}

unsigned bucket_count(const char *part)
{
    unsigned count = 0;
    for (unsigned i = 0; i < bucket.count; i++)
        count += strstr(bucket.objects[i].key, part) != NULL;
    return count;
}

void bucket_lose(const char *part)
{
    for (unsigned i = bucket.count; i-- > 0;)
        if (strstr(bucket.objects[i].key, part))
            erase(&bucket.objects[i]);
}

bool bucket_is_empty(void)
{
    return bucket.count == bucket_count("/store/");
}

static int fault(const char *key, struct errmsg *msg)
{
    bool is_lease = strstr(key, "/presence/") != NULL;
    bucket.lease_calls += is_lease;
    return (!is_lease && !strstr(key, "/store/") && ++bucket.calls == bucket.failing_call) || bucket.down
               ? err_set(msg, ERR_TIMEOUT, "the bucket is silent")
               : 0;
}

static int put(struct object_store *s, const char *key, const struct rope *body,
               const struct store_call *call, struct errmsg *msg)
{
    int failure = fault(key, msg);
    uint8_t *bytes = malloc(body->len + 1);
    int rc = store_read_body(body, 0, bytes, body->len);
    if (rc == 0 && (failure == 0 || bucket.failure_lands))
        bucket_put(key, slice_of(bytes, body->len));
    free(bytes);
    if (bucket.on_put)
        bucket.on_put(key);
    return rc ? rc : failure;
}

static int get_range(struct object_store *s, const char *key, uint64_t pos, size_t len, void *buf,
                     const struct store_call *call, struct errmsg *msg)
{
    const struct bucket_object *o = find(key);
    int rc = fault(key, msg);
    if (rc || !o || pos + len > o->bytes.len)
        return rc ? rc : err_set(msg, o ? ERR_RANGE : ERR_NOTFOUND, "no such range");
    memcpy(buf, o->bytes.data + pos, len);
    return 0;
}

static int get(struct object_store *s, const char *key, size_t bytes_max, struct strbuf *out,
               const struct store_call *call, struct errmsg *msg)
{
    const struct bucket_object *o = find(key);
    int rc = fault(key, msg);
    if (rc || !o)
        return rc ? rc : err_set(msg, ERR_NOTFOUND, "no such object");
    strbuf_clear(out);
    strbuf_add_slice(out, o->bytes);
    return 0;
}

static int remove_object(struct object_store *s, const char *key, const struct store_call *call,
                         struct errmsg *msg)
{
    int rc = bucket.refuses_deletes ? err_set(msg, ERR_LOGIN, "deleting is not allowed") : fault(key, msg);
    if (rc == 0 && bucket.on_removal)
        bucket.on_removal(key);
    if (rc == 0 || bucket.failure_lands)
        erase(find(key));
    return rc;
}

static int list(struct object_store *s, const char *directory, enum store_depth depth, store_entry_cb *each,
                void *data, const struct store_call *call, struct errmsg *msg)
{
    int rc = fault(directory, msg);
    for (unsigned i = bucket.count; rc == 0 && i-- > 0;) {
        const struct bucket_object *o = &bucket.objects[i];
        if (strncmp(o->key, directory, strlen(directory)) == 0)
            rc = each(data, &(struct store_entry){.key = o->key, .bytes = o->bytes.len});
    }
    return rc;
}

static const struct store_ops ops = {
    .name = "memory", .put = put, .get_range = get_range, .get = get, .remove = remove_object, .list = list};

// ---- requests -------------------------------------------------------------------------------------------
static const struct image *committed_image(void)
{
    return controller_node_image(nodes_get(&nodes, 1)->server->controller);
}

void tier_run(uint64_t ms)
{
    world_run(nodes.world, ms);
}

struct look {
    struct sim_node *leader;
    log_offset log_start, local_start;
    struct tier_figures figures;
};

static void look_inside(void *data)
{
    struct look *l = data;
    struct broker *b = &l->leader->server->broker;
    struct partition *p = replica_manager_find(b->replicas, &topic, 0);
    if (p && WITH_LOCK(p, partition_check_locked(p, -1, WORK_LEAD)) == KE_NONE) {
        l->log_start = p->state.log_start;
        l->local_start = plog_start_offset(p->log);
        tier_figures_of(b, p, &l->figures);
    } else {
        l->leader = NULL;
    }
    partition_unref(p);
}

static struct look look(void)
{
    for (int waited = 0; waited < LONG_MS; waited += 100) {
        const struct image_partition *p = image_partition(committed_image(), topic, 0);
        struct look l = {.leader = p && p->leader >= 0 ? nodes_get(&nodes, p->leader) : NULL};
        if (l.leader && l.leader->running && !world_paused(l.leader->host))
            assert_true(world_call(world_host_node(l.leader->host), look_inside, &l));
        if (l.leader && l.leader->running && !world_paused(l.leader->host))
            return l;
        tier_run(100);
    }
    fail_msg("t-0 has no leader");
    return (struct look){0};
}

struct sim_node *tier_leader(void)
{
    return look().leader;
}

log_offset tier_log_start(void)
{
    return look().log_start;
}

log_offset tier_local_start(void)
{
    return look().local_start;
}

struct tier_figures tier_figures(void)
{
    return look().figures;
}

static int32_t split(const char *text, struct image_config_entry out[CONFIGS_MAX])
{
    int32_t count = 0;
    for (size_t len; *(text += strspn(text, " ")) != 0; text += len) {
        size_t key = strcspn(text, "=");
        len = strcspn(text, " ");
        out[count++] =
            (struct image_config_entry){slice_of(text, key), slice_of(text + key + 1, len - key - 1)};
    }
    return count;
}

static void create_topic(int16_t replicas, const char *text)
{
    struct image_config_entry pairs[CONFIGS_MAX];
    struct kp_create_topics_request_creatable_topic_config configs[CONFIGS_MAX] = {0};
    struct kp_create_topics_request_creatable_topic t = {.name = SLICE_LIT("t"),
                                                         .num_partitions = 1,
                                                         .replication_factor = replicas,
                                                         .configs = configs,
                                                         .configs_count = split(text, pairs)};
    for (int32_t i = 0; i < t.configs_count; i++) {
        configs[i].name = pairs[i].key;
        configs[i].value = pairs[i].value;
    }
    struct kp_create_topics_request in = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    struct kp_create_topics_response *out =
        nodes_ask(&nodes, &nodes.node[nodes.count - 1], KP_API_CREATE_TOPICS, 7, &in, LONG_MS);
    assert_int_equal(out->topics[0].error_code, KE_NONE);
    topic = out->topics[0].topic_id;
}

void tier_start(unsigned brokers, const char *properties, const char *configs)
{
    char all[700];
    bucket = (struct bucket){.store = bucket.store};
    if (!bucket.store.ops)
        object_store_init(&bucket.store, &ops, "the bucket");
    (void)snprintf(
        all, sizeof all,
        "remote.log.storage.system.enable=true\nlog.segment.delete.delay.ms=%d\n"
        "remote.log.manager.task.interval.ms=2000\nremote.log.manager.task.retry.backoff.max.ms=2000\n"
        "log.retention.check.interval.ms=1000\nlog.retention.ms=-1\n"
        "transaction.partition.verification.enable=false\nkraft.remote.log.presence.interval.ms=%d\n%s",
        TIER_DELAY_MS, TIER_LEASE_MS, properties);
    nodes_init(&nodes, 1, 1, brokers, brokers == 0, all);
    nodes.store = &bucket.store;
    nodes_start_all(&nodes);
    assert_true(nodes_wait_running(&nodes, LONG_MS));
    (void)snprintf(all, sizeof all, "remote.storage.enable=true internal.segment.bytes=1024 %s", configs);
    create_topic((int16_t)(brokers ? brokers : 1), all);
}

int tier_teardown(void **state)
{
    nodes_free(&nodes);
    while (bucket.count > 0)
        erase(bucket.objects);
    return 0;
}

static int16_t configure(int8_t type, const char *name, const char *text)
{
    struct image_config_entry pairs[CONFIGS_MAX];
    struct kp_incremental_alter_configs_request_alterable_config configs[CONFIGS_MAX] = {0};
    struct kp_incremental_alter_configs_request_alter_configs_resource r = {.resource_type = type,
                                                                            .resource_name = slice_str(name),
                                                                            .configs = configs,
                                                                            .configs_count =
                                                                                split(text, pairs)};
    for (int32_t i = 0; i < r.configs_count; i++) {
        configs[i].name = pairs[i].key;
        configs[i].value = pairs[i].value;
    }
    struct kp_incremental_alter_configs_request in = {.resources = &r, .resources_count = 1};
    struct kp_incremental_alter_configs_response *out =
        nodes_ask(&nodes, tier_leader(), KP_API_INCREMENTAL_ALTER_CONFIGS, 1, &in, LONG_MS);
    return out->responses[0].error_code;
}

int16_t tier_configure(const char *text)
{
    return configure(CONFIG_RESOURCE_TOPIC, "t", text);
}

void tier_configure_brokers(const char *text)
{
    assert_int_equal(configure(CONFIG_RESOURCE_BROKER, "", text), KE_NONE);
}

void tier_delete_topic(void)
{
    tier_delete_topic_at(tier_leader());
}

void tier_delete_topic_at(struct sim_node *broker)
{
    struct slice name = SLICE_LIT("t");
    struct kp_delete_topics_request in = {
        .topic_names = &name, .topic_names_count = 1, .timeout_ms = LONG_MS};
    struct kp_delete_topics_response *out = nodes_ask(&nodes, broker, KP_API_DELETE_TOPICS, 5, &in, LONG_MS);
    assert_int_equal(out->responses[0].error_code, KE_NONE);
}

void tier_delete_records(log_offset below)
{
    struct kp_delete_records_request_delete_records_partition p = {.offset = below};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request in = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    struct kp_delete_records_response *out =
        nodes_ask(&nodes, tier_leader(), KP_API_DELETE_RECORDS, 2, &in, LONG_MS);
    assert_int_equal(out->topics[0].partitions[0].error_code, KE_NONE);
}

static void produce(const struct builder_options *options, struct slice key)
{
    static const uint8_t value[TIER_VALUE_BYTES];
    struct sim_node *leader = tier_leader();
    struct builder builder;
    struct kp_produce_request_partition_produce_data p = {0};
    builder_init(&builder, options);
    builder_append(&builder, world_host_wall(nodes.client_host), key, slice_of(value, sizeof value), NULL, 0);
    assert_int_equal(builder_finish(&builder, &p.records.bytes, NULL), 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request in = {.transactional_id = options->transactional ? SLICE_LIT("id") : SLICE_NULL,
                                    .acks = -1,
                                    .timeout_ms = LONG_MS,
                                    .topic_data = &t,
                                    .topic_data_count = 1};
    struct kp_produce_response *out = nodes_ask(&nodes, leader, KP_API_PRODUCE, 9, &in, LONG_MS);
    builder_fini(&builder);
    assert_int_equal(out->responses[0].partition_responses[0].error_code, KE_NONE);
}

void tier_produce(unsigned records)
{
    for (unsigned i = 0; i < records; i++)
        produce(&BUILDER_OPTIONS_DEFAULT, SLICE_NULL);
}

void tier_produce_keys(const char *keys)
{
    for (; *keys; keys++)
        produce(&BUILDER_OPTIONS_DEFAULT, slice_of(keys, 1));
}

static void produce_as(int64_t producer, int32_t sequence, bool transactional)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.transactional = transactional;
    options.producer_id = producer;
    options.producer_epoch = 0;
    options.base_sequence = sequence;
    produce(&options, SLICE_NULL);
}

void tier_produce_idempotent(int64_t producer, int32_t sequence)
{
    produce_as(producer, sequence, false);
}

void tier_produce_in_transaction(int64_t producer, int32_t sequence)
{
    produce_as(producer, sequence, true);
}

void tier_end_transaction(int64_t producer, bool commit)
{
    int32_t index = 0;
    struct kp_write_txn_markers_request_writable_txn_marker_topic t = {
        .name = SLICE_LIT("t"), .partition_indexes = &index, .partition_indexes_count = 1};
    struct kp_write_txn_markers_request_writable_txn_marker marker = {
        .producer_id = producer, .transaction_result = commit, .topics = &t, .topics_count = 1};
    struct kp_write_txn_markers_request in = {.markers = &marker, .markers_count = 1};
    struct kp_write_txn_markers_response *out =
        nodes_ask(&nodes, tier_leader(), KP_API_WRITE_TXN_MARKERS, 1, &in, LONG_MS);
    assert_int_equal(out->markers[0].topics[0].partitions[0].error_code, KE_NONE);
}

// ---- checks ---------------------------------------------------------------------------------------------
struct remote_head tier_head(void)
{
    struct remote_head head;
    (void)tier_head_of(committed_image(), topic, 0, &head);
    return head;
}

struct remote_place tier_place(void)
{
    struct remote_place place = {.topic = topic, .branch = tier_head().branch};
    remote_cluster_name(nodes_get(&nodes, 1)->server->cluster_id, place.cluster);
    return place;
}

struct remote_footer tier_footer(const struct remote_entry *segment)
{
    struct remote_footer footer;
    assert_int_equal(remote_footer_load(&bucket.store, segment, 0, &footer, NULL, NULL), 0);
    return footer;
}

static void check_batches(const struct remote_entry *segment)
{
    struct remote_footer footer = tier_footer(segment);
    log_offset next = segment->base;
    for (uint32_t i = 0; i < footer.chunks_count; i++) {
        uint8_t *bytes = malloc(footer.chunks[i].bytes);
        assert_int_equal(remote_chunk_load(&bucket.store, segment, 0, &footer.chunks[i], bytes, NULL, NULL),
                         0);
        for (const uint8_t *b = bytes; b < bytes + footer.chunks[i].bytes; b += batch_size(b)) {
            assert_int_equal(batch_check_crc(b, NULL), 0);
            assert_int_equal(batch_base_offset(b), next);
            next = batch_next_offset(b);
        }
        free(bytes);
    }
    assert_int_equal(next, segment->end);
    remote_footer_fini(&footer);
}

static unsigned pages_seen;

const struct remote_entry *tier_segments(void)
{
    struct remote_head head = tier_head();
    struct remote_entry *all = arena_zalloc(&nodes.arena, (size_t)(head.objects + 1) * sizeof *all);
    struct remote_manifest m;
    int64_t count = 0, bytes = 0;
    assert_int_equal(remote_manifest_load(&bucket.store, &head, 0, &m, NULL, NULL), 0);
    for (uint32_t i = 0; i <= m.pages_count; i++) {
        struct remote_manifest page = {0};
        if (i < m.pages_count)
            assert_int_equal(remote_page_load(&bucket.store, &m.pages[i], 0, &page, NULL, NULL), 0);
        const struct remote_manifest *list = i < m.pages_count ? &page : &m;
        for (uint32_t k = 0; k < list->segments_count; k++)
            all[count++] = list->segments[k];
        remote_manifest_fini(&page);
    }
    pages_seen = m.pages_count;
    remote_manifest_fini(&m);
    for (int64_t i = 0; i < count; i++) {
        assert_true(i > 0 ? all[i].base == all[i - 1].end
                          : all[i].base <= head.start && head.start < all[i].end);
        check_batches(&all[i]);
        bytes += all[i].bytes;
    }
    assert_int_equal(bytes, head.bytes);
    return all;
}

void tier_check_exact(void)
{
    struct remote_head head = tier_head();
    struct remote_place place = tier_place();
    struct remote_head_copy marker;
    (void)tier_segments();
    assert_int_equal(remote_head_copy_load_latest(&bucket.store, &place, 0, &marker, NULL, NULL), 0);
    assert_true(remote_id_equal(marker.head.id, head.id));
    assert_int_equal(bucket_count("/topic"), 1);
    assert_int_equal(bucket.count - bucket_count("/presence/") - bucket_count("/store/"),
                     head.objects + pages_seen + (head.objects > 0) + 2);
}
