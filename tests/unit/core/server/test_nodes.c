// SPDX-License-Identifier: Apache-2.0
// Whole nodes: they form a quorum, serve, lose leaders and power, and come back with the same metadata. Long,
// as all of it is one table of facts over one fixture.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/protocol/gen/broker_heartbeat_request.h"
#include "core/protocol/gen/broker_heartbeat_response.h"
#include "core/protocol/gen/broker_registration_request.h"
#include "core/protocol/gen/broker_registration_response.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/describe_quorum_request.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "core/protocol/gen/envelope_request.h"
#include "core/protocol/gen/envelope_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define SECONDS(s) ((s)*1000)

static void start(struct nodes *n, uint64_t seed, unsigned controllers, unsigned brokers, bool combined)
{
    nodes_init(n, seed, controllers, brokers, combined, NULL);
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, SECONDS(30)));
    assert_true(nodes_wait_active(n, SECONDS(30)));
}

static void a_single_combined_node_forms_a_cluster_and_makes_a_topic(void **state)
{
    struct nodes n;
    start(&n, 1, 1, 0, true);
    assert_int_equal(nodes_create_topic(&n, &n.node[0], "t", 3, SECONDS(10)), KE_NONE);
    assert_true(node_has_topic(&n.node[0], "t"));
    assert_int_equal(nodes_create_topic(&n, &n.node[0], "t", 3, SECONDS(10)), KE_TOPIC_ALREADY_EXISTS);
    nodes_free(&n);
}

static void three_controllers_and_a_broker_make_a_topic_by_forwarding(void **state)
{
    struct nodes n;
    start(&n, 2, 3, 1, false);
    struct sim_node *broker = nodes_get(&n, 11);
    assert_int_equal(nodes_create_topic(&n, broker, "t", 3, SECONDS(10)), KE_NONE);
    world_run(n.world, 1000);
    assert_true(node_has_topic(broker, "t"));
    nodes_free(&n);
}

static void a_topic_is_made_in_under_a_second_after_the_leader_died(void **state)
{
    struct nodes n;
    start(&n, 3, 3, 1, false);
    struct sim_node *broker = nodes_get(&n, 11);
    assert_int_equal(nodes_create_topic(&n, broker, "before", 1, SECONDS(10)), KE_NONE);
    mono_us before = world_now(n.world);
    node_crash(nodes_active(&n), false);
    assert_int_equal(nodes_create_topic(&n, broker, "after", 1, SECONDS(10)), KE_NONE);
    assert_true(world_now(n.world) - before < 1000 * 1000);
    nodes_free(&n);
}

static bool all_at_one_offset(void *data)
{
    struct nodes *n = data;
    for (unsigned i = 0; i < n->count; i++)
        if (node_offset(&n->node[i]) != node_offset(&n->node[0]))
            return false;
    return true;
}

// socket.request.max.bytes is for requests of clients: what controllers send each other may be longer.
static void a_small_limit_of_requests_does_not_part_the_controllers(void **state)
{
    struct nodes n;
    nodes_init(&n, 31, 3, 1, false, "socket.request.max.bytes=20000\n");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, SECONDS(30)));
    assert_int_equal(nodes_create_topic(&n, nodes_get(&n, 11), "a", 2000, SECONDS(2)), KE_NONE);
    assert_int_equal(nodes_create_topic(&n, nodes_get(&n, 11), "b", 2000, SECONDS(2)), KE_NONE);
    assert_true(world_run_until(n.world, SECONDS(30), all_at_one_offset, &n));
    nodes_free(&n);
}

static void assert_images_equal(struct nodes *n)
{
    assert_true(world_run_until(n->world, SECONDS(30), all_at_one_offset, n));
    struct image_hash first = node_hash(&n->node[0]);
    for (unsigned i = 1; i < n->count; i++) {
        struct image_hash h = node_hash(&n->node[i]);
        assert_true(h.low == first.low && h.high == first.high);
    }
}

static void all_lose_power_and_come_back_with_what_was_answered(void **state)
{
    struct nodes n;
    start(&n, 4, 3, 0, true);
    char name[16];
    for (int i = 0; i < 10; i++) {
        (void)snprintf(name, sizeof name, "t%d", i);
        assert_int_equal(nodes_create_topic(&n, &n.node[i % 3], name, 2, SECONDS(10)), KE_NONE);
    }
    for (unsigned i = 0; i < 3; i++)
        node_crash(&n.node[i], true);
    nodes_start_all(&n);
    assert_true(nodes_wait_active(&n, SECONDS(30)));
    assert_true(nodes_wait_running(&n, SECONDS(30)));
    for (int i = 0; i < 10; i++) {
        (void)snprintf(name, sizeof name, "t%d", i);
        for (unsigned k = 0; k < 3; k++)
            assert_true(node_has_topic(&n.node[k], name));
    }
    assert_images_equal(&n);
    nodes_free(&n);
}

// An old leader that is cut off has an uncommitted topic: nobody is told of it, and it is gone when the cut
// heals.
static void what_was_not_committed_is_never_answered(void **state)
{
    struct nodes n;
    start(&n, 5, 3, 1, false);
    struct sim_node *old = nodes_active(&n);
    world_cut_all(n.world, old->host, true);
    world_cut(n.world, old->host, n.client_host, false);
    int error = nodes_create_topic(&n, old, "ghost", 1, SECONDS(20));
    assert_true(error == KE_NOT_CONTROLLER || error == -100);
    world_run(n.world, SECONDS(5)); // the others have a leader of their own and its barrier
    world_heal(n.world);
    assert_true(nodes_wait_active(&n, SECONDS(30)));
    assert_images_equal(&n);
    for (unsigned i = 0; i < 3; i++)
        assert_false(node_has_topic(&n.node[i], "ghost"));
    nodes_free(&n);
}

// A refusal tells of the state, too: an old leader does not know what its successor did to the topic.
static void a_leader_that_is_cut_off_does_not_say_that_a_topic_exists(void **state)
{
    struct nodes n;
    start(&n, 25, 3, 1, false);
    struct sim_node *old = nodes_active(&n);
    assert_int_equal(nodes_create_topic(&n, old, "t", 1, SECONDS(10)), KE_NONE);
    assert_int_equal(nodes_create_topic(&n, old, "t", 1, SECONDS(10)), KE_TOPIC_ALREADY_EXISTS);
    world_cut_all(n.world, old->host, true);
    world_cut(n.world, old->host, n.client_host, false);
    int error = nodes_create_topic(&n, old, "t", 1, SECONDS(20));
    assert_true(error == KE_NOT_CONTROLLER || error == -100);
    world_heal(n.world);
    assert_true(nodes_wait_active(&n, SECONDS(30)));
    assert_int_equal(nodes_create_topic(&n, nodes_active(&n), "t", 1, SECONDS(10)), KE_TOPIC_ALREADY_EXISTS);
    nodes_free(&n);
}

static void a_broker_that_died_is_fenced_at_once(void **state)
{
    struct nodes n;
    start(&n, 6, 1, 2, false);
    world_run(n.world, 3000);
    node_crash(nodes_get(&n, 12), false);
    world_run(n.world, 500);
    const struct image_broker *b =
        image_broker(controller_node_image(nodes_get(&n, 1)->server->controller), 12);
    assert_non_null(b);
    assert_true(b->fenced);
    nodes_free(&n);
}

static void a_broker_that_hangs_is_fenced_after_its_session(void **state)
{
    struct nodes n;
    start(&n, 7, 1, 2, false);
    world_cut_all(n.world, nodes_get(&n, 12)->host, true);
    world_run(n.world, 5000);
    struct controller_node *cn = nodes_get(&n, 1)->server->controller;
    assert_false(image_broker(controller_node_image(cn), 12)->fenced);
    world_run(n.world, 6000);
    assert_true(image_broker(controller_node_image(cn), 12)->fenced);
    world_heal(n.world);
    world_run(n.world, 5000);
    assert_false(image_broker(controller_node_image(cn), 12)->fenced);
    nodes_free(&n);
}

static void a_stopped_broker_comes_back_with_its_epoch_known(void **state)
{
    struct nodes n;
    start(&n, 8, 1, 1, false);
    struct sim_node *b = nodes_get(&n, 11);
    assert_int_equal(nodes_create_topic(&n, b, "t", 1, SECONDS(10)), KE_NONE);
    broker_epoch before = atomic_load(&b->server->broker.epoch);
    node_end(b);
    node_start(b);
    assert_true(nodes_wait_running(&n, SECONDS(30)));
    assert_true(atomic_load(&b->server->broker.epoch) > before);
    world_run(n.world, 1000);
    const struct image_topic *t = image_topic_named(b->server->published, SLICE_LIT("t"));
    assert_int_equal(topic_partition(t, 0)->leader, 11);
    nodes_free(&n);
}

static void describe_quorum_tells_voters_and_observers(void **state)
{
    struct nodes n;
    start(&n, 9, 3, 1, false);
    world_run(n.world, 2000);
    struct kp_describe_quorum_request q;
    struct kp_describe_quorum_request_topic_data t;
    struct kp_describe_quorum_request_partition_data p;
    kp_describe_quorum_request_init(&q);
    kp_describe_quorum_request_topic_data_init(&t);
    kp_describe_quorum_request_partition_data_init(&p);
    q.topics = &t;
    q.topics_count = 1;
    t.topic_name = SLICE_LIT("__cluster_metadata");
    t.partitions = &p;
    t.partitions_count = 1;
    struct kp_describe_quorum_response *a =
        nodes_ask(&n, nodes_get(&n, 11), KP_API_DESCRIBE_QUORUM, 2, &q, SECONDS(10));
    assert_non_null(a);
    assert_int_equal(a->topics[0].partitions[0].error_code, KE_NONE);
    assert_int_equal(a->topics[0].partitions[0].current_voters_count, 3);
    assert_int_equal(a->topics[0].partitions[0].observers_count, 1);
    assert_int_equal(a->topics[0].partitions[0].observers[0].replica_id, 11);
    assert_int_equal(a->nodes_count, 3);
    nodes_free(&n);
}

static struct kp_fetch_response *fetch_metadata(struct nodes *n, struct sim_node *from, log_offset offset,
                                                leader_epoch epoch, int32_t last_epoch, int32_t wait_ms)
{
    return nodes_fetch_metadata(n, from, SLICE_NULL, offset, epoch, last_epoch, wait_ms);
}

static void a_metadata_fetch_of_another_cluster_is_refused(void **state)
{
    struct nodes n;
    start(&n, 26, 1, 0, false);
    struct kp_fetch_response *a =
        nodes_fetch_metadata(&n, &n.node[0], SLICE_LIT("AAAAAAAAAAAAAAAAAAAAAA"), 0, -1, -1, 0);
    assert_int_equal(a->error_code, KE_INCONSISTENT_CLUSTER_ID);
    assert_int_equal(a->responses_count, 0);
    nodes_free(&n);
}

// What a voter says of itself is refused with the epoch of an earlier leader, or of one that is not known
// here.
static void a_voter_changes_in_the_leaders_epoch_only(void **state)
{
    struct nodes n;
    start(&n, 31, 1, 0, false);
    leader_epoch term = quorum_term(controller_node_quorum(n.node[0].server->controller));
    assert_int_equal(nodes_update_voter(&n, &n.node[0], term - 1), KE_FENCED_LEADER_EPOCH);
    assert_int_equal(nodes_update_voter(&n, &n.node[0], -1), KE_FENCED_LEADER_EPOCH);
    assert_int_equal(nodes_update_voter(&n, &n.node[0], term + 1), KE_UNKNOWN_LEADER_EPOCH);
    assert_int_equal(nodes_update_voter(&n, &n.node[0], term), KE_NONE);
    nodes_free(&n);
}

static void the_metadata_log_is_served_by_any_controller(void **state)
{
    struct nodes n;
    start(&n, 10, 3, 0, false);
    world_run(n.world, 1000);
    for (unsigned i = 0; i < 3; i++) {
        struct kp_fetch_response *a = fetch_metadata(&n, &n.node[i], 0, -1, -1, 0);
        assert_non_null(a);
        assert_int_equal(a->error_code, KE_NONE);
        assert_int_equal(a->responses[0].partitions[0].error_code, KE_NONE);
        assert_true(a->responses[0].partitions[0].records.bytes.len > 61);
        assert_true(a->responses[0].partitions[0].high_watermark > 0);
    }
    nodes_free(&n);
}

static void a_fetch_of_an_old_epoch_is_told_the_new_leader(void **state)
{
    struct nodes n;
    start(&n, 11, 3, 0, false);
    struct sim_node *active = nodes_active(&n);
    struct kp_fetch_response *a = fetch_metadata(&n, active, 0, 0, -1, 0);
    assert_int_equal(a->responses[0].partitions[0].error_code, KE_FENCED_LEADER_EPOCH);
    assert_int_equal(a->responses[0].partitions[0].current_leader.leader_id, active->id);
    assert_int_equal(a->node_endpoints_count, 1);
    a = fetch_metadata(&n, active, 0, 1000, -1, 0);
    assert_int_equal(a->responses[0].partitions[0].error_code, KE_UNKNOWN_LEADER_EPOCH);
    nodes_free(&n);
}

static void a_fetch_of_an_epoch_that_never_was_diverges(void **state)
{
    struct nodes n;
    start(&n, 12, 1, 0, false);
    world_run(n.world, 1000);
    struct kp_fetch_response *a = fetch_metadata(&n, &n.node[0], 3, -1, 1, 0);
    assert_int_equal(a->responses[0].partitions[0].error_code, KE_NONE);
    assert_true(a->responses[0].partitions[0].diverging_epoch.end_offset >= 0);
    nodes_free(&n);
}

// The log begins where no snapshot ends any more: nobody knows the epoch before it.
static void a_fetch_at_the_log_start_with_an_epoch_gets_a_snapshot(void **state)
{
    struct nodes n;
    nodes_init(&n, 27, 1, 0, false,
               "metadata.log.max.record.bytes.between.snapshots=1000\nmetadata.max.retention.bytes=4000");
    n.metadata_segment_bytes = 700;
    nodes_start_all(&n);
    assert_true(nodes_wait_active(&n, SECONDS(30)));
    struct quorum *q = controller_node_quorum(n.node[0].server->controller);
    for (unsigned i = 0;
         i < 1000 && (quorum_log_start(q) == 0 || quorum_epoch_at(q, quorum_log_start(q)) >= 0); i++)
        world_run(n.world, 100);
    log_offset start = quorum_log_start(q);
    assert_true(start > 0);
    assert_int_equal(quorum_epoch_at(q, start), -1);
    struct kp_fetch_response *a = fetch_metadata(&n, &n.node[0], start, -1, 0, 0);
    assert_int_equal(a->responses[0].partitions[0].error_code, KE_NONE);
    assert_true(a->responses[0].partitions[0].snapshot_id.end_offset > start);
    assert_int_equal(a->responses[0].partitions[0].records.bytes.len, 0);
    a = fetch_metadata(&n, &n.node[0], start + 1, -1, 0, 0); // older than all that is known
    assert_true(a->responses[0].partitions[0].snapshot_id.end_offset > start);
    a = fetch_metadata(&n, &n.node[0], start, -1, -1, 0); // names none: there is nothing to compare
    assert_int_equal(a->responses[0].partitions[0].snapshot_id.end_offset, -1);
    assert_true(a->responses[0].partitions[0].records.bytes.len > 0);
    nodes_free(&n);
}

static void note_stray(void *data, const char *name)
{
    *(bool *)data |= strstr(name, "-stray") != NULL;
}

// Its copy begins at another offset, which no checksum covers: it is kept aside, and the controllers have it
// all.
static void a_broker_with_damaged_metadata_fetches_it_anew(void **state)
{
    struct nodes n;
    start(&n, 28, 1, 1, false);
    struct sim_node *broker = nodes_get(&n, 11);
    assert_int_equal(nodes_create_topic(&n, broker, "t", 3, SECONDS(10)), KE_NONE);
    world_run(n.world, 1000);
    node_end(broker);
    struct vfs_faulty *disk = world_host_disk(broker->host);
    assert_int_equal(vfs_faulty_corrupt(disk, "/data/__cluster_metadata-0/00000000000000000000.log", 5, 0x10),
                     0);
    node_start(broker);
    assert_int_equal(broker->create_error, 0);
    assert_true(nodes_wait_running(&n, SECONDS(30)));
    assert_images_equal(&n);
    bool kept = false;
    vfs_faulty_peek_names(disk, "/data", false, note_stray, &kept);
    assert_true(kept);
    nodes_free(&n);
}

static void a_fetch_at_the_end_waits_for_the_next_record(void **state)
{
    struct nodes n;
    start(&n, 13, 1, 0, false);
    log_offset end = quorum_high_watermark(controller_node_quorum(n.node[0].server->controller));
    mono_us before = world_now(n.world);
    struct kp_fetch_response *a = fetch_metadata(&n, &n.node[0], end, -1, -1, 5000);
    assert_true(a->responses[0].partitions[0].records.bytes.len > 0); // the idle no-op
    assert_true(world_now(n.world) - before < 2000 * 1000);
    nodes_free(&n);
}

static void a_broker_of_another_cluster_is_refused(void **state)
{
    struct nodes n;
    start(&n, 14, 1, 0, false);
    struct kp_broker_registration_request q;
    kp_broker_registration_request_init(&q);
    q.broker_id = 77;
    q.cluster_id = SLICE_LIT("AAAAAAAAAAAAAAAAAAAAAA");
    q.incarnation_id.b[3] = 1;
    struct kp_broker_registration_response *a =
        nodes_ask(&n, &n.node[0], KP_API_BROKER_REGISTRATION, 4, &q, SECONDS(10));
    assert_int_equal(a->error_code, KE_INCONSISTENT_CLUSTER_ID);
    nodes_free(&n);
}

static void a_follower_refuses_what_only_the_active_controller_may_do(void **state)
{
    struct nodes n;
    start(&n, 15, 3, 0, false);
    for (unsigned i = 0; i < 3; i++)
        if (&n.node[i] != nodes_active(&n))
            assert_int_equal(nodes_create_topic(&n, &n.node[i], "t", 1, SECONDS(10)), KE_NOT_CONTROLLER);
    nodes_free(&n);
}

static void controllers_are_described_with_the_active_one(void **state)
{
    struct nodes n;
    start(&n, 16, 3, 0, false);
    world_run(n.world, 1000);
    struct kp_describe_cluster_request q;
    kp_describe_cluster_request_init(&q);
    q.endpoint_type = 2;
    for (unsigned i = 0; i < 3; i++) {
        struct kp_describe_cluster_response *a =
            nodes_ask(&n, &n.node[i], KP_API_DESCRIBE_CLUSTER, 1, &q, SECONDS(10));
        assert_int_equal(a->error_code, KE_NONE);
        assert_int_equal(a->brokers_count, 3);
        assert_int_equal(a->controller_id, nodes_active(&n)->id);
    }
    nodes_free(&n);
}

static void configs_of_a_topic_have_sources_and_synonyms(void **state)
{
    struct nodes n;
    start(&n, 17, 1, 0, true);
    assert_int_equal(nodes_create_topic(&n, &n.node[0], "t", 1, SECONDS(10)), KE_NONE);
    world_run(n.world, 500);
    struct kp_describe_configs_request q;
    struct kp_describe_configs_request_describe_configs_resource r;
    struct slice key = SLICE_LIT("retention.ms");
    kp_describe_configs_request_init(&q);
    kp_describe_configs_request_describe_configs_resource_init(&r);
    q.resources = &r;
    q.resources_count = 1;
    q.include_synonyms = true;
    r.resource_type = 2;
    r.resource_name = SLICE_LIT("t");
    r.configuration_keys = &key;
    r.configuration_keys_count = 1;
    struct kp_describe_configs_response *a =
        nodes_ask(&n, &n.node[0], KP_API_DESCRIBE_CONFIGS, 4, &q, SECONDS(10));
    assert_int_equal(a->results[0].error_code, KE_NONE);
    assert_int_equal(a->results[0].configs_count, 1);
    assert_true(slice_equal_str(a->results[0].configs[0].value, "604800000"));
    assert_int_equal(a->results[0].configs[0].config_source, 5);
    assert_int_equal(a->results[0].configs[0].synonyms_count, 0); // the hours are none, as in Kafka
    key = SLICE_LIT("retention.bytes");
    a = nodes_ask(&n, &n.node[0], KP_API_DESCRIBE_CONFIGS, 4, &q, SECONDS(10));
    assert_int_equal(a->results[0].configs[0].synonyms_count, 1);
    assert_true(slice_equal_str(a->results[0].configs[0].synonyms[0].name, "log.retention.bytes"));
    r.configuration_keys_count = 0; // as Kafka: all keys, not none
    a = nodes_ask(&n, &n.node[0], KP_API_DESCRIBE_CONFIGS, 4, &q, SECONDS(10));
    assert_true(a->results[0].configs_count > 30);
    r.resource_name = SLICE_LIT("no name");
    a = nodes_ask(&n, &n.node[0], KP_API_DESCRIBE_CONFIGS, 4, &q, SECONDS(10));
    assert_int_equal(a->results[0].error_code, KE_INVALID_TOPIC_EXCEPTION);
    nodes_free(&n);
}

static struct kp_envelope_response *envelope(struct nodes *n, struct slice principal, struct slice inner)
{
    struct kp_envelope_request q;
    const uint8_t address[4] = {10, 0, 0, 1};
    kp_envelope_request_init(&q);
    q.request_data = inner;
    q.request_principal = principal;
    q.client_host_address = slice_of(address, 4);
    struct kp_envelope_response *a = nodes_ask(n, &n->node[0], KP_API_ENVELOPE, 0, &q, SECONDS(10));
    assert_non_null(a);
    return a;
}

#define ANONYMOUS SLICE_LIT("\0\0\5User\12ANONYMOUS\0\0") // version 0, type, name, no token, no tags

static void an_envelope_with_a_strange_principal_is_refused(void **state)
{
    struct nodes n;
    start(&n, 18, 1, 0, false);
    assert_int_equal(envelope(&n, SLICE_LIT("\0\7xyz"), SLICE_LIT("\0\23\0\7"))->error_code,
                     KE_PRINCIPAL_DESERIALIZATION_FAILURE);
    nodes_free(&n);
}

static void an_envelope_carries_only_what_brokers_forward(void **state)
{
    struct nodes n;
    start(&n, 19, 1, 0, false);
    const uint8_t heartbeat[] = {0, KP_API_BROKER_HEARTBEAT, 0, 0, 0, 0, 0, 1, 255, 255, 0};
    const uint8_t nested[] = {0, KP_API_ENVELOPE, 0, 0, 0, 0, 0, 1, 255, 255, 0};
    assert_int_equal(envelope(&n, ANONYMOUS, slice_of(heartbeat, sizeof heartbeat))->error_code,
                     KE_INVALID_REQUEST);
    assert_int_equal(envelope(&n, ANONYMOUS, slice_of(nested, sizeof nested))->error_code,
                     KE_INVALID_REQUEST);
    assert_int_equal(envelope(&n, ANONYMOUS, SLICE_LIT("\0"))->error_code, KE_INVALID_REQUEST);
    nodes_free(&n);
}

static void an_envelope_answers_with_the_inner_header_and_body(void **state)
{
    struct nodes n;
    start(&n, 20, 1, 0, false);
    // DeleteTopics v6, correlation 9, client id null, no tags: one topic by name "x", timeout 0.
    const uint8_t inner[] = {0,   KP_API_DELETE_TOPICS,
                             0,   6,
                             0,   0,
                             0,   9,
                             255, 255,
                             0,   2,
                             2,   'x',
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0,
                             0,   0};
    struct kp_envelope_response *a = envelope(&n, ANONYMOUS, slice_of(inner, sizeof inner));
    assert_int_equal(a->error_code, KE_NONE);
    assert_true(a->response_data.len > 5);
    assert_int_equal(a->response_data.data[3], 9);
    nodes_free(&n);
}

static void a_heartbeat_of_an_old_registration_is_stale(void **state)
{
    struct nodes n;
    start(&n, 21, 1, 1, false);
    struct kp_broker_heartbeat_request q;
    kp_broker_heartbeat_request_init(&q);
    q.broker_id = 11;
    q.broker_epoch = atomic_load(&nodes_get(&n, 11)->server->broker.epoch) - 1;
    struct kp_broker_heartbeat_response *a =
        nodes_ask(&n, &n.node[0], KP_API_BROKER_HEARTBEAT, 1, &q, SECONDS(10));
    assert_int_equal(a->error_code, KE_STALE_BROKER_EPOCH);
    nodes_free(&n);
}

// The fence is proposed and not committed: a second heartbeat that finds it done waits as well.
static void a_heartbeat_is_not_answered_from_what_is_not_committed(void **state)
{
    struct nodes n;
    start(&n, 27, 3, 1, false);
    struct sim_node *old = nodes_active(&n);
    struct kp_broker_heartbeat_request q;
    kp_broker_heartbeat_request_init(&q);
    q.broker_id = 11;
    q.broker_epoch = atomic_load(&nodes_get(&n, 11)->server->broker.epoch);
    q.current_metadata_offset = INT64_MAX;
    q.want_fence = true;
    world_cut_all(n.world, old->host, true);
    world_cut(n.world, old->host, n.client_host, false);
    assert_null(nodes_ask(&n, old, KP_API_BROKER_HEARTBEAT, 1, &q, 100));
    struct kp_broker_heartbeat_response *a = nodes_ask(&n, old, KP_API_BROKER_HEARTBEAT, 1, &q, 100);
    assert_true(a == NULL || a->error_code == KE_NOT_CONTROLLER);
    nodes_free(&n);
}

static void a_broker_that_was_unregistered_registers_anew(void **state)
{
    struct nodes n;
    start(&n, 22, 1, 2, false);
    struct sim_node *gone = nodes_get(&n, 12);
    world_cut_all(n.world, gone->host, true);
    world_run(n.world, 12000);
    struct kp_unregister_broker_request q;
    kp_unregister_broker_request_init(&q);
    q.broker_id = 12;
    struct kp_unregister_broker_response *a =
        nodes_ask(&n, nodes_get(&n, 11), KP_API_UNREGISTER_BROKER, 0, &q, SECONDS(10));
    assert_int_equal(a->error_code, KE_NONE);
    struct controller_node *cn = n.node[0].server->controller;
    assert_null(image_broker(controller_node_image(cn), 12));
    world_heal(n.world);
    world_run(n.world, 20000);
    assert_non_null(image_broker(controller_node_image(cn), 12));
    assert_false(image_broker(controller_node_image(cn), 12)->fenced);
    nodes_free(&n);
}

static void producer_ids_are_unique_over_brokers_and_restarts(void **state)
{
    struct nodes n;
    start(&n, 23, 1, 2, false);
    int64_t seen[40];
    for (int i = 0; i < 40; i++) {
        struct sim_node *b = nodes_get(&n, i % 2 ? 11 : 12);
        if (i == 20) {
            node_crash(b, false);
            node_start(b);
            assert_true(nodes_wait_running(&n, SECONDS(30)));
        }
        struct kp_init_producer_id_request q;
        kp_init_producer_id_request_init(&q);
        q.transactional_id = SLICE_NULL;
        struct kp_init_producer_id_response *a =
            nodes_ask(&n, b, KP_API_INIT_PRODUCER_ID, 4, &q, SECONDS(10));
        assert_non_null(a);
        assert_int_equal(a->error_code, KE_NONE);
        seen[i] = a->producer_id;
        for (int k = 0; k < i; k++)
            assert_true(seen[k] != seen[i]);
    }
    nodes_free(&n);
}

// A disk without room when the first records of a term are due holds them up, and no longer than it lasts.
static void a_controller_becomes_active_when_its_disk_has_room_again(void **state)
{
    struct nodes n;
    nodes_init(&n, 31, 1, 0, true, NULL);
    struct vfs_faulty *disk = world_host_disk(n.node[0].host);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 2 * 1024 * 1024);
    node_start(&n.node[0]);
    world_run(n.world, 10000);
    assert_null(nodes_active(&n));
    vfs_faulty_set_capacity(disk, 0);
    assert_true(nodes_wait_active(&n, 5000));
    assert_true(nodes_wait_running(&n, 15000));
    nodes_free(&n);
}

// Its first records are not committed yet: nothing may be decided without them, be it only a refusal.
static void a_controller_that_cannot_become_active_decides_nothing(void **state)
{
    struct nodes n;
    nodes_init(&n, 32, 1, 0, false, NULL);
    struct vfs_faulty *disk = world_host_disk(n.node[0].host);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 2 * 1024 * 1024);
    node_start(&n.node[0]);
    world_run(n.world, SECONDS(5));
    assert_null(nodes_active(&n));
    struct kp_broker_heartbeat_request q;
    kp_broker_heartbeat_request_init(&q);
    q.broker_id = 11;
    q.broker_epoch = 1;
    assert_null(nodes_ask(&n, &n.node[0], KP_API_BROKER_HEARTBEAT, 1, &q, SECONDS(2)));
    vfs_faulty_set_capacity(disk, 0);
    assert_true(nodes_wait_active(&n, SECONDS(5)));
    assert_non_null(nodes_ask(&n, &n.node[0], KP_API_BROKER_HEARTBEAT, 1, &q, SECONDS(2)));
    nodes_free(&n);
}

// Without a descriptor for the next file of its metadata log a broker waits; it does not stop.
static void a_broker_without_descriptors_waits_with_its_metadata(void **state)
{
    struct nodes n;
    nodes_init(&n, 32, 1, 1, false, NULL);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, 15000));
    struct sim_node *b = nodes_get(&n, 11);
    struct vfs_faulty *disk = world_host_disk(b->host);
    vfs_faulty_fail_path(disk, "__cluster_metadata-0");
    vfs_faulty_fail(disk, VFS_CALL_WRITE, 1, ERR_BUSY, true, false);
    (void)nodes_create_topic(&n, b, "t", 1, 2000);
    assert_false(node_has_topic(b, "t"));
    vfs_faulty_heal(disk);
    world_run(n.world, 3000);
    assert_true(node_has_topic(b, "t"));
    nodes_free(&n);
}

static void topics_that_are_made_by_asking_have_errors_of_their_own(void **state)
{
    struct nodes n;
    start(&n, 40, 1, 0, true);
    struct kp_metadata_request q;
    struct kp_metadata_request_metadata_request_topic t[3];
    const char *const names[] = {"one.topic", "one_topic", "another"}; // the second collides with the first
    kp_metadata_request_init(&q);
    q.topics = t;
    q.topics_count = 3;
    for (int i = 0; i < 3; i++) {
        kp_metadata_request_metadata_request_topic_init(&t[i]);
        t[i].name = slice_str(names[i]);
    }
    struct kp_metadata_response *a = nodes_ask(&n, &n.node[0], KP_API_METADATA, 12, &q, SECONDS(10));
    assert_non_null(a);
    assert_int_equal(a->topics[0].error_code, KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(a->topics[1].error_code, KE_INVALID_TOPIC_EXCEPTION);
    assert_int_equal(a->topics[2].error_code, KE_UNKNOWN_TOPIC_OR_PARTITION);
    nodes_free(&n);
}

static int32_t leader_epoch_of(struct nodes *n, struct sim_node *b, const char *topic)
{
    struct kp_metadata_request q;
    struct kp_metadata_request_metadata_request_topic t;
    kp_metadata_request_init(&q);
    kp_metadata_request_metadata_request_topic_init(&t);
    q.topics = &t;
    q.topics_count = 1;
    t.name = slice_str(topic);
    struct kp_metadata_response *a = nodes_ask(n, b, KP_API_METADATA, 12, &q, SECONDS(10));
    assert_non_null(a);
    assert_int_equal(a->topics[0].error_code, KE_NONE);
    return a->topics[0].partitions[0].leader_epoch;
}

// Heartbeats wait behind what the disk has not taken yet; they were heard all the same.
static void a_controller_whose_disk_was_stuck_fences_nobody(void **state)
{
    struct nodes n;
    start(&n, 43, 1, 1, false);
    struct sim_node *b = nodes_get(&n, 11);
    assert_int_equal(nodes_create_topic(&n, b, "t", 1, SECONDS(5)), KE_NONE);
    world_run(n.world, SECONDS(1));
    world_host_set_job_us(n.node[0].host, 12000000, 12000000);
    assert_int_equal(nodes_create_topic(&n, b, "large", 9000, SECONDS(1)), -100);
    assert_int_equal(nodes_create_topic(&n, &n.node[0], "larger", 9000, SECONDS(10)), -100);
    world_host_set_job_us(n.node[0].host, 0, 0);
    world_run(n.world, SECONDS(20));
    assert_int_equal(leader_epoch_of(&n, b, "t"), 0);
    nodes_free(&n);
}

#define REQUEST_BYTES (1 << 20) // socket.request.max.bytes of the next test
#define HEADER_BYTES 15         // of a request of the fixture's client

// Within the limit as it comes, above it in its Envelope: the controller would close the line again and
// again, and everybody's requests wait behind it.
static void a_request_that_is_too_long_to_forward_holds_nobody_up(void **state)
{
    struct nodes n;
    nodes_init(&n, 41, 1, 1, false, "socket.request.max.bytes=1048576");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, SECONDS(30)));
    struct sim_node *b = nodes_get(&n, 11);
    enum { TOPICS = 5000 };
    static char name[200 + 400]; // the last one takes what is left
    memset(name, 'x', sizeof name);
    struct kp_create_topics_request q;
    struct kp_create_topics_request_creatable_topic *t = calloc(TOPICS, sizeof *t);
    kp_create_topics_request_init(&q);
    q.topics = t;
    size_t size = 0;
    while (size + 400 < REQUEST_BYTES - HEADER_BYTES) {
        kp_create_topics_request_creatable_topic_init(&t[q.topics_count]);
        t[q.topics_count++].name = slice_of(name, 200);
        size = kp_message_size(kp_message_of_api(KP_API_CREATE_TOPICS, KP_REQUEST), &q, 7);
    }
    t[q.topics_count - 1].name.len += REQUEST_BYTES - HEADER_BYTES - size;
    mono_us before = world_now(n.world);
    assert_null(nodes_ask(&n, b, KP_API_CREATE_TOPICS, 7, &q, SECONDS(5)));
    assert_true(world_now(n.world) - before < 1000000);
    assert_int_equal(nodes_create_topic(&n, b, "t", 1, SECONDS(5)), KE_NONE);
    free(t);
    nodes_free(&n);
}

// The refusal of each topic is longer than its name: more than a broker takes in one answer.
static void an_answer_that_is_too_long_to_forward_holds_nobody_up(void **state)
{
    struct nodes n;
    start(&n, 42, 1, 1, false);
    struct sim_node *b = nodes_get(&n, 11);
    enum { TOPICS = 200000, NAME = 249 };
    struct kp_create_topics_request q;
    struct kp_create_topics_request_creatable_topic *t = calloc(TOPICS, sizeof *t);
    char *names = malloc((size_t)TOPICS * NAME);
    memset(names, '?', (size_t)TOPICS * NAME);
    kp_create_topics_request_init(&q);
    q.topics = t;
    q.topics_count = TOPICS;
    for (int i = 0; i < TOPICS; i++) {
        kp_create_topics_request_creatable_topic_init(&t[i]);
        char *name = names + (size_t)i * NAME;
        name[snprintf(name, NAME, "%d", i)] = '?';
        t[i].name = slice_of(name, NAME);
    }
    mono_us before = world_now(n.world);
    assert_null(nodes_ask(&n, b, KP_API_CREATE_TOPICS, 7, &q, SECONDS(5)));
    assert_true(world_now(n.world) - before < 1000000);
    assert_int_equal(nodes_create_topic(&n, b, "t", 1, SECONDS(5)), KE_NONE);
    free(t);
    free(names);
    nodes_free(&n);
}

TEST_GROUP("nodes")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_single_combined_node_forms_a_cluster_and_makes_a_topic),
        cmocka_unit_test(three_controllers_and_a_broker_make_a_topic_by_forwarding),
        cmocka_unit_test(a_topic_is_made_in_under_a_second_after_the_leader_died),
        cmocka_unit_test(a_small_limit_of_requests_does_not_part_the_controllers),
        cmocka_unit_test(all_lose_power_and_come_back_with_what_was_answered),
        cmocka_unit_test(what_was_not_committed_is_never_answered),
        cmocka_unit_test(a_leader_that_is_cut_off_does_not_say_that_a_topic_exists),
        cmocka_unit_test(a_broker_that_died_is_fenced_at_once),
        cmocka_unit_test(a_broker_that_hangs_is_fenced_after_its_session),
        cmocka_unit_test(a_stopped_broker_comes_back_with_its_epoch_known),
        cmocka_unit_test(describe_quorum_tells_voters_and_observers),
        cmocka_unit_test(a_voter_changes_in_the_leaders_epoch_only),
        cmocka_unit_test(the_metadata_log_is_served_by_any_controller),
        cmocka_unit_test(a_metadata_fetch_of_another_cluster_is_refused),
        cmocka_unit_test(a_fetch_of_an_old_epoch_is_told_the_new_leader),
        cmocka_unit_test(a_fetch_of_an_epoch_that_never_was_diverges),
        cmocka_unit_test(a_fetch_at_the_log_start_with_an_epoch_gets_a_snapshot),
        cmocka_unit_test(a_broker_with_damaged_metadata_fetches_it_anew),
        cmocka_unit_test(a_fetch_at_the_end_waits_for_the_next_record),
        cmocka_unit_test(a_broker_of_another_cluster_is_refused),
        cmocka_unit_test(a_follower_refuses_what_only_the_active_controller_may_do),
        cmocka_unit_test(controllers_are_described_with_the_active_one),
        cmocka_unit_test(configs_of_a_topic_have_sources_and_synonyms),
        cmocka_unit_test(an_envelope_with_a_strange_principal_is_refused),
        cmocka_unit_test(an_envelope_carries_only_what_brokers_forward),
        cmocka_unit_test(an_envelope_answers_with_the_inner_header_and_body),
        cmocka_unit_test(a_heartbeat_of_an_old_registration_is_stale),
        cmocka_unit_test(a_heartbeat_is_not_answered_from_what_is_not_committed),
        cmocka_unit_test(a_broker_that_was_unregistered_registers_anew),
        cmocka_unit_test(producer_ids_are_unique_over_brokers_and_restarts),
        cmocka_unit_test(a_controller_becomes_active_when_its_disk_has_room_again),
        cmocka_unit_test(a_controller_that_cannot_become_active_decides_nothing),
        cmocka_unit_test(a_broker_without_descriptors_waits_with_its_metadata),
        cmocka_unit_test(topics_that_are_made_by_asking_have_errors_of_their_own),
        cmocka_unit_test(a_controller_whose_disk_was_stuck_fences_nobody),
        cmocka_unit_test(a_request_that_is_too_long_to_forward_holds_nobody_up),
        cmocka_unit_test(an_answer_that_is_too_long_to_forward_holds_nobody_up),
    };
    return cmocka_run_group_tests_name("nodes", tests, NULL, NULL);
}
