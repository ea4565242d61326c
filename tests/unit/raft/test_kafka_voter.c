// SPDX-License-Identifier: Apache-2.0
// A quorum in which server 2 runs Apache Kafka, as far as ApiVersions and BeginQuorumEpoch go.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/begin_quorum_epoch_request.h"
#include "core/protocol/gen/begin_quorum_epoch_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/header.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/kafka_files.h"
#include "tests/unit/test_group.h"

struct kafka {
    struct cluster *c;
    struct node_loop *loop;
    leader_epoch epoch;     // its own
    node_id leader;         // whom it follows; -1 nobody
    bool restless;          // it has a higher epoch than anybody names
    unsigned announcements; // that it has accepted
    unsigned magic_numbers; // that it was sent
};

static void answer_versions(struct rope *out, int16_t version)
{
    struct kp_api_versions_response r;
    struct kp_api_versions_response_api_version api;
    kp_api_versions_response_init(&r);
    kp_api_versions_response_api_version_init(&api);
    api.api_key = KP_API_BEGIN_QUORUM_EPOCH;
    r.api_keys = &api;
    r.api_keys_count = 1;
    assert_int_equal(kp_api_versions_response_encode(&r, out, version), 0);
}

static void answer_epoch(struct kafka *k, struct kp_reader *reader, struct rope *out)
{
    struct kp_begin_quorum_epoch_request request;
    struct kp_begin_quorum_epoch_response r;
    struct kp_begin_quorum_epoch_response_topic_data topic;
    struct kp_begin_quorum_epoch_response_partition_data p;
    kp_begin_quorum_epoch_request_init(&request);
    kp_begin_quorum_epoch_response_init(&r);
    kp_begin_quorum_epoch_response_topic_data_init(&topic);
    kp_begin_quorum_epoch_response_partition_data_init(&p);
    assert_int_equal(kp_begin_quorum_epoch_request_decode(&request, reader, 0), 0);
    assert_true(slice_equal_str(request.cluster_id, CLUSTER_ID));
    leader_epoch epoch = request.topics[0].partitions[0].leader_epoch;
    if (k->restless)
        k->epoch = epoch + 1;
    if (epoch >= k->epoch) {
        k->epoch = epoch;
        k->leader = request.topics[0].partitions[0].leader_id;
        k->announcements++;
    }
    p.error_code = epoch < k->epoch ? KE_FENCED_LEADER_EPOCH : KE_NONE;
    p.leader_id = k->leader;
    p.leader_epoch = k->epoch;
    topic.topic_name = request.topics[0].topic_name;
    topic.partitions = &p;
    topic.partitions_count = 1;
    r.topics = &topic;
    r.topics_count = 1;
    assert_int_equal(kp_begin_quorum_epoch_response_encode(&r, out, 0), 0);
}

static int frame_cb(struct node_conn *conn, uint8_t *data, size_t len)
{
    struct arena arena;
    struct kp_reader reader;
    struct kp_request_header header;
    const struct kp_api_info *api;
    struct rope out;
    arena_init(&arena);
    rope_init(&out);
    kp_reader_init(&reader, slice_of(data, len), &arena, NULL);
    assert_int_equal(kp_header_read_request(&reader, &header, &api), 0);
    uint8_t *length = rope_reserve(&out, 4);
    kp_header_write_response(&out, api, header.request_api_version, header.correlation_id);
    if (header.request_api_key == KP_API_API_VERSIONS)
        answer_versions(&out, header.request_api_version);
    else
        answer_epoch(node_conn_data(conn), &reader, &out);
    bytes_store_be32(length, (uint32_t)out.len - 4);
    node_conn_send(conn, &out);
    arena_fini(&arena);
    return 0;
}

static void closed_cb(struct node_conn *conn, int reason) {}

static int accept_cb(struct node_conn *conn, void *data)
{
    static const struct node_conn_ops ops = {.frame = frame_cb, .closed = closed_cb};
    node_conn_set_ops(conn, &ops);
    node_conn_set_data(conn, data);
    return 0;
}

static int magic_cb(struct node_conn *conn, void *data)
{
    ((struct kafka *)data)->magic_numbers++;
    return ERR_MALFORMED;
}

static void listen_inside(void *data)
{
    struct kafka *k = data;
    struct node *n = world_host_node(k->c->servers[2].host);
    struct node_listener *listener;
    k->loop = node_loop_create(n, "kafka");
    struct node_listen_opts opts = {.port = CLUSTER_PORT,
                                    .loops = &k->loop,
                                    .loops_count = 1,
                                    .limits = {.frame_bytes_max = 4096},
                                    .magic = QUORUM_MAGIC,
                                    .accept = accept_cb,
                                    .accept_magic = magic_cb,
                                    .data = k};
    assert_int_equal(node_listen(n, &opts, &listener, NULL), 0);
}

static void run_kafka(struct kafka *k)
{
    assert_true(world_call(world_boot(k->c->servers[2].host), listen_inside, k));
}

// All three have Kafka's directories, and none runs.
static struct kafka moving_cluster(leader_epoch epoch)
{
    struct cluster *c = cluster_new(1, &(struct cluster_opts){.voters = 3, .dynamic = true, .search = true});
    struct kafka_log log = kafka_log_new(c);
    kafka_log_leader_change(&log, 2, 0x7);
    for (unsigned i = 0; i < 3; i++)
        kafka_files_write(&c->servers[i], &log, &(struct kafka_dir){.leader = 2, .voted = 2});
    kafka_log_free(&log);
    return (struct kafka){.c = c, .epoch = epoch, .leader = -1};
}

static void assert_follows(const struct kafka *k)
{
    int leader = cluster_active(k->c);
    assert_true(leader >= 0);
    assert_int_equal(k->leader, leader);
    assert_int_equal(k->epoch, quorum_term(k->c->servers[leader].q));
}

static void a_kafka_voter_is_told_who_leads_and_never_counted(void **state)
{
    struct kafka k = moving_cluster(2);
    struct cluster *c = k.c;
    run_kafka(&k);
    cluster_start(c, 0);
    assert_false(cluster_wait_active(c, 10000));
    assert_true(quorum_has_kafka_voter(c->servers[0].q));
    assert_int_equal(quorum_term(c->servers[0].q), 2);
    cluster_start(c, 1);
    assert_true(cluster_wait_active(c, 5000));
    cluster_run(c, 50);
    assert_follows(&k);
    cluster_run(c, 3000);
    assert_in_range(k.announcements, 4, 8);
    unsigned other = 1 - (unsigned)cluster_active(c);
    cluster_crash(c, other, false);
    cluster_run(c, 3000);
    assert_int_equal(cluster_active(c), -1);
    assert_int_equal(k.magic_numbers, 0);
    world_crash(c->servers[2].host, false); // the last node moves
    cluster_start(c, 2);
    cluster_settle(c, 10000);
    assert_false(quorum_has_kafka_voter(c->servers[1 - other].q));
    cluster_free(c);
}

static void the_leader_takes_a_term_above_kafkas_epoch(void **state)
{
    struct kafka k = moving_cluster(500);
    run_kafka(&k);
    cluster_start(k.c, 0);
    cluster_start(k.c, 1);
    assert_true(cluster_wait_active(k.c, 5000));
    cluster_run(k.c, 300); // less than an election timeout
    assert_follows(&k);
    assert_true(k.epoch > 500);
    cluster_stop(k.c, 0); // with a connection to Kafka open
    cluster_stop(k.c, 1);
    assert_int_equal(k.c->servers[0].memory_left, k.c->servers[1].memory_left);
    cluster_free(k.c);
}

static void a_leader_of_kafkas_is_not_outbid(void **state)
{
    struct kafka k = moving_cluster(500);
    k.leader = 2;
    run_kafka(&k);
    cluster_start(k.c, 0);
    cluster_start(k.c, 1);
    cluster_run(k.c, 5000);
    assert_true(k.announcements == 0 && quorum_term(k.c->servers[0].q) < 500);
    cluster_free(k.c);
}

static void a_restless_kafka_voter_causes_few_elections(void **state)
{
    struct kafka k = moving_cluster(2);
    k.restless = true;
    run_kafka(&k);
    cluster_start(k.c, 0);
    cluster_start(k.c, 1);
    cluster_run(k.c, 60000);
    assert_in_range(k.epoch / (RAFT_OUTBID_TERMS + 2), 3, 7);
    cluster_settle(k.c, 5000);
    cluster_free(k.c);
}

static void a_voter_that_goes_back_to_kafka_is_recognized(void **state)
{
    struct kafka k = {.c = cluster_new(1, &(struct cluster_opts){.voters = 3}), .leader = -1};
    cluster_start_all(k.c);
    cluster_settle(k.c, 10000);
    cluster_stop(k.c, 2);
    run_kafka(&k);
    cluster_run(k.c, 20000);
    assert_follows(&k);
    assert_in_range(k.magic_numbers, 1, 2); // once from each voter
    cluster_free(k.c);
}

TEST_GROUP("kafka_voter")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_kafka_voter_is_told_who_leads_and_never_counted),
        cmocka_unit_test(the_leader_takes_a_term_above_kafkas_epoch),
        cmocka_unit_test(a_leader_of_kafkas_is_not_outbid),
        cmocka_unit_test(a_restless_kafka_voter_causes_few_elections),
        cmocka_unit_test(a_voter_that_goes_back_to_kafka_is_recognized),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
