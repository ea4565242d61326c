// SPDX-License-Identifier: Apache-2.0
// Fetches and offsets of a broker in the simulated world.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>
#include "core/base/bytes.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/describe_topic_partitions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/apis.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

static struct fixture f; // one at a time

static int setup(void **state)
{
    (void)state;
    fixture_start(&f, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fixture_stop(&f);
    return 0;
}

// ---- fetch ----------------------------------------------------------------------------------------------

static void an_empty_fetch_waits_its_time(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    mono_us before = world_now(f.world);
    struct kp_fetch_response *out = client_fetch(c, 0, 500);
    assert_int_equal(out->responses[0].partitions[0].records.bytes.len, 0);
    assert_true(world_now(f.world) - before >= 500000);
    assert_true(world_now(f.world) - before < 600000);
}

static void an_append_wakes_a_waiting_fetch(void **unused)
{
    (void)unused;
    struct client *reader = fixture_connect(&f, 0);
    struct client *writer = fixture_connect(&f, 1);
    client_send_fetch(reader, 0, 30000, 1);
    world_run(f.world, 1000);
    assert_false(client_has_reply(reader));
    assert_int_equal(client_produce(writer, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    world_run(f.world, 10);
    assert_true(client_has_reply(reader));
    struct kp_fetch_response *out = client_receive(reader, KP_API_FETCH, 12);
    assert_true(out->responses[0].partitions[0].records.bytes.len > 0);
}

static void a_fetch_waits_for_min_bytes(void **unused)
{
    (void)unused;
    struct client *reader = fixture_connect(&f, 0);
    struct client *writer = fixture_connect(&f, 1);
    client_send_fetch(reader, 0, 30000, 150);
    assert_int_equal(client_produce(writer, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    world_run(f.world, 100);
    assert_false(client_has_reply(reader));
    assert_int_equal(client_produce(writer, "t", 0, 1, fixture_batch(&f, 10, -1, -1), NULL), KE_NONE);
    world_run(f.world, 100);
    assert_true(client_has_reply(reader));
}

// Fetches partition 0 from its start; the limit is the partition's, or the whole answer's.
static void send_limited_fetch(struct client *c, const char *topic, int32_t min_bytes,
                               int32_t partition_bytes, int32_t all_bytes)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    in.max_wait_ms = 30000;
    in.min_bytes = min_bytes;
    in.max_bytes = all_bytes;
    in.topics = &t;
    in.topics_count = 1;
    t.topic = slice_str(topic);
    t.partitions = &p;
    t.partitions_count = 1;
    p.partition_max_bytes = partition_bytes;
    client_send(c, KP_API_FETCH, 12, &in);
    world_run(f.world, 100);
}

// Whole batches are given, so what is given may be less than was asked for at least, although there is more.
static void a_fetch_that_has_come_to_its_limit_does_not_wait(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    int32_t size = (int32_t)batch.len, limit = 2 * size + size / 2;
    for (int i = 0; i < 5; i++) {
        assert_int_equal(client_produce(c, "t", 0, 1, batch, NULL), KE_NONE);
    }
    send_limited_fetch(c, "t", limit, limit, 1 << 20);
    assert_true(client_has_reply(c));
    struct kp_fetch_response *out = client_receive(c, KP_API_FETCH, 12);
    assert_int_equal(out->responses[0].partitions[0].records.bytes.len, 2 * size);
    send_limited_fetch(c, "t", 4 * size, 1 << 20, limit);
    assert_true(client_has_reply(c));
    (void)client_receive(c, KP_API_FETCH, 12);
    send_limited_fetch(c, "t", 3 * size, limit, 1 << 20); // the partition's limit alone is no reason
    assert_false(client_has_reply(c));
}

// An answer has records of one segment: more of them would not make it larger.
static void a_fetch_of_an_older_segment_does_not_wait(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "short", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    world_run(f.world, 40000); // past segment.ms: the next batch begins a new segment
    assert_int_equal(client_produce(c, "short", 0, 1, fixture_batch(&f, 50, -1, -1), NULL), KE_NONE);
    send_limited_fetch(c, "short", 200, 1 << 20, 1 << 20);
    assert_true(client_has_reply(c));
}

static void a_reader_that_goes_away_while_it_waits_leaves_nothing_behind(void **unused)
{
    (void)unused;
    struct client *reader = fixture_connect(&f, 0);
    struct client *writer = fixture_connect(&f, 1);
    client_send_fetch(reader, 0, 30000, 1);
    world_run(f.world, 100);
    world_crash(f.client_host, false);
    world_run(f.world, 100);
    (void)world_boot(f.client_host);
    writer = fixture_connect(&f, 2);
    assert_int_equal(client_produce(writer, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    assert_int_equal(client_fetch(writer, 0, 0)->responses[0].partitions[0].high_watermark, 1);
}

static struct waiter *parked; // of the one fetch that waits

static void find_parked(void *data)
{
    (void)data;
    struct uuid t = {{[3] = 1}};
    struct partition *p = replica_manager_find(f.broker.replicas, &t, 0);
    parked = LIST_ENTRY(list_first(&p->watches), struct partition_watch, link)->set->parked;
    partition_unref(p);
}

// As another loop does that appends in the moment in which the fetch is taken out of the partition's list.
// What it posts is still under way.
static void wake_once_more(void *data)
{
    (void)data;
    struct wake_list wl = {.count = 0};
    waiter_push(parked, &wl);
}

static void a_reader_that_goes_away_while_its_bytes_are_read_ahead_is_ended_once(void **unused)
{
    (void)unused;
    struct client *reader = fixture_connect(&f, 0);
    (void)client_produce(reader, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    client_send_fetch(reader, 0, 1000, 1000);
    world_run(f.world, 100);
    assert_true(world_call(world_host_node(f.host), find_parked, NULL));
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    world_host_set_job_us(f.host, 5000000, 5000000);
    world_run(f.world, 1500); // the time is over: it reads ahead
    assert_true(world_call_bare(world_host_node(f.host), wake_once_more, NULL));
    world_crash(f.client_host, false);
    world_run(f.world, 10000);
    assert_null(world_host_stopped(f.host));
    (void)world_boot(f.client_host);
    assert_int_equal(client_produce(fixture_connect(&f, 1), "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_NONE);
}

static void offsets_outside_the_log_are_out_of_range(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    assert_int_equal(client_fetch(c, 2, 1000)->responses[0].partitions[0].error_code, KE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(client_fetch(c, -1, 1000)->responses[0].partitions[0].error_code,
                     KE_OFFSET_OUT_OF_RANGE);
    assert_int_equal(client_fetch(c, 1, 0)->responses[0].partitions[0].error_code, KE_NONE);
}

// Sessionless fetch of t-0 by one that knows `epoch` and whose log ends in `last_epoch`.
static struct kp_fetch_response_partition_data *fetch_of_epochs(struct client *c, log_offset offset,
                                                                leader_epoch epoch, leader_epoch last_epoch)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    in.max_bytes = 1 << 20;
    in.topics = &t;
    in.topics_count = 1;
    t.topic = SLICE_LIT("t");
    t.partitions = &p;
    t.partitions_count = 1;
    p.fetch_offset = offset;
    p.current_leader_epoch = epoch;
    p.last_fetched_epoch = last_epoch;
    p.partition_max_bytes = 1 << 20;
    return ((struct kp_fetch_response *)client_call(c, KP_API_FETCH, 12, &in))->responses[0].partitions;
}

static void a_fetch_of_a_newer_leader_epoch_is_sent_back(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    assert_int_equal(fetch_of_epochs(c, 0, 7, -1)->error_code, KE_UNKNOWN_LEADER_EPOCH);
    assert_int_equal(fetch_of_epochs(c, 0, 0, -1)->error_code, KE_NONE);
}

// A fetcher's last epoch ended earlier here.
static void a_fetcher_whose_log_diverges_is_told_where(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    fixture_change(&f, fixture_lead_t_again);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    struct kp_fetch_response_partition_data *p = fetch_of_epochs(c, 5, 1, 0);
    assert_int_equal(p->error_code, KE_NONE);
    assert_int_equal(p->diverging_epoch.epoch, 0);
    assert_int_equal(p->diverging_epoch.end_offset, 3);
    assert_int_equal(p->records.bytes.len, 0);
    assert_true(fetch_of_epochs(c, 3, 1, 0)->records.bytes.len > 0);
    p = fetch_of_epochs(c, 9, 1, 0); // it has more than there is here
    assert_int_equal(p->error_code, KE_NONE);
    assert_int_equal(p->diverging_epoch.end_offset, 3);
}

static void cold_bytes_are_read_ahead_and_then_sent(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    struct kp_fetch_response *out = client_fetch(c, 0, 500);
    assert_true(out->responses[0].partitions[0].records.bytes.len > 0);
}

// The first two partitions of "t", from their starts.
static struct kp_fetch_response *fetch_both(struct client *c)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p[2];
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&t);
    in.max_wait_ms = 500;
    in.min_bytes = 1;
    in.max_bytes = 1 << 20;
    in.topics = &t;
    in.topics_count = 1;
    t.topic = SLICE_LIT("t");
    t.partitions = p;
    t.partitions_count = 2;
    for (int32_t i = 0; i < 2; i++) {
        kp_fetch_request_fetch_partition_init(&p[i]);
        p[i].partition = i;
        p[i].partition_max_bytes = 1 << 20;
    }
    return client_call(c, KP_API_FETCH, 12, &in);
}

// Whoever reads old records of one partition and new ones of another gets both.
static void a_cold_partition_does_not_wait_for_a_busy_one(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    (void)client_produce(c, "t", 1, 1, fixture_batch(&f, 3, -1, -1), NULL);
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    assert_true(client_fetch_of(c, "t", 1, 0)->records.bytes.len > 0); // this one is in memory now
    struct kp_fetch_response *out = fetch_both(c);
    assert_true(out->responses[0].partitions[0].records.bytes.len > 0);
    assert_true(out->responses[0].partitions[1].records.bytes.len > 0);
}

static void a_slow_disk_gives_the_cold_partitions_that_it_has_read_so_far(void **unused)
{
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    (void)client_produce(c, "t", 1, 1, fixture_batch(&f, 3, -1, -1), NULL);
    vfs_faulty_set_cached(world_host_disk(f.host), false);
    world_host_set_job_us(f.host, 1500000, 1500000);
    struct kp_fetch_response *out = fetch_both(c);
    world_host_set_job_us(f.host, 0, 0);
    assert_true(out->responses[0].partitions[0].records.bytes.len > 0);
    assert_int_equal(out->responses[0].partitions[1].records.bytes.len, 0);
    assert_true(client_fetch_of(c, "t", 1, 0)->records.bytes.len > 0);
}

// One incremental fetch of t-0.
static struct kp_fetch_response *incremental(struct client *c, int32_t session, int32_t epoch,
                                             bool with_topic, log_offset offset)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    in.max_wait_ms = 500;
    in.min_bytes = 1;
    in.max_bytes = 1 << 20;
    in.session_id = session;
    in.session_epoch = epoch;
    in.topics = &t;
    in.topics_count = with_topic;
    t.topic_id.b[3] = 1;
    t.partitions = &p;
    t.partitions_count = 1;
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    return client_call(c, KP_API_FETCH, 17, &in);
}

static void incremental_fetches_without_news_wait_and_tell_nothing(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_fetch_response *out = incremental(c, 0, 0, true, 0);
    int32_t session = out->session_id;
    assert_int_not_equal(session, 0);
    assert_int_equal(out->responses_count, 1);
    mono_us before = world_now(f.world);
    for (int32_t e = 1; e <= 10; e++) {
        out = incremental(c, session, e, false, 0);
        assert_int_equal(out->error_code, KE_NONE);
        assert_int_equal(out->responses_count, 0);
    }
    assert_true(world_now(f.world) - before >= 5000000);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    before = world_now(f.world);
    out = incremental(c, session, 11, false, 0);
    assert_int_equal(out->responses_count, 1);
    assert_true(world_now(f.world) - before < 100000);
    out = incremental(c, session, 13, false, 0);
    assert_int_equal(out->error_code, KE_INVALID_FETCH_SESSION_EPOCH);
}

static void an_unknown_topic_id_is_told_at_once(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic t;
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&t);
    kp_fetch_request_fetch_partition_init(&p);
    in.max_wait_ms = 30000;
    in.min_bytes = 1;
    in.topics = &t;
    in.topics_count = 1;
    t.topic_id.b[3] = 99;
    t.partitions = &p;
    t.partitions_count = 1;
    mono_us before = world_now(f.world);
    struct kp_fetch_response *out = client_call(c, KP_API_FETCH, 17, &in);
    assert_int_equal(out->responses[0].partitions[0].error_code, KE_UNKNOWN_TOPIC_ID);
    assert_true(world_now(f.world) - before < 100000);
}

// ---- offsets --------------------------------------------------------------------------------------------

static struct kp_list_offsets_response_list_offsets_partition_response *list(struct client *c,
                                                                             int16_t version, int64_t time)
{
    struct kp_list_offsets_request in;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition p;
    kp_list_offsets_request_init(&in);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    kp_list_offsets_request_list_offsets_partition_init(&p);
    in.replica_id = -1;
    in.topics = &t;
    in.topics_count = 1;
    t.name = SLICE_LIT("t");
    t.partitions = &p;
    t.partitions_count = 1;
    p.timestamp = time;
    struct kp_list_offsets_response *out = client_call(c, KP_API_LIST_OFFSETS, version, &in);
    return &out->topics[0].partitions[0];
}

static void a_new_topic_begins_and_ends_at_0(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(list(c, 9, -1)->offset, 0);
    assert_int_equal(list(c, 9, -2)->offset, 0);
    assert_int_equal(list(c, 9, -4)->offset, 0);
}

static void offsets_are_found_by_time(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL); // timestamps 1000, 1001, 1002
    assert_int_equal(list(c, 9, -1)->offset, 3);
    assert_int_equal(list(c, 9, 0)->offset, 0);
    assert_int_equal(list(c, 9, 1001)->offset, 1);
    assert_int_equal(list(c, 9, 1001)->timestamp, 1001);
    assert_int_equal(list(c, 9, -3)->offset, 2);
    assert_int_equal(list(c, 9, 5000)->offset, -1);
    assert_int_equal(list(c, 9, 5000)->error_code, KE_NONE);
    assert_int_equal(list(c, 11, -6)->offset, -1);
}

static void special_times_need_their_version(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(list(c, 6, -3)->error_code, KE_UNSUPPORTED_VERSION);
    assert_int_equal(list(c, 11, -9)->error_code, KE_UNSUPPORTED_VERSION);
}

static void deleted_records_are_gone_for_fetch_and_offsets(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    struct kp_delete_records_request in;
    struct kp_delete_records_request_delete_records_topic t;
    struct kp_delete_records_request_delete_records_partition p;
    kp_delete_records_request_init(&in);
    kp_delete_records_request_delete_records_topic_init(&t);
    kp_delete_records_request_delete_records_partition_init(&p);
    in.timeout_ms = 1000;
    in.topics = &t;
    in.topics_count = 1;
    t.name = SLICE_LIT("t");
    t.partitions = &p;
    t.partitions_count = 1;
    p.offset = 2;
    struct kp_delete_records_response *out = client_call(c, KP_API_DELETE_RECORDS, 2, &in);
    assert_int_equal(out->topics[0].partitions[0].error_code, KE_NONE);
    assert_int_equal(out->topics[0].partitions[0].low_watermark, 2);
    assert_int_equal(list(c, 9, -2)->offset, 2);
    assert_int_equal(list(c, 9, 0)->offset, 2);
    assert_int_equal(client_fetch(c, 1, 0)->responses[0].partitions[0].error_code, KE_OFFSET_OUT_OF_RANGE);
    fixture_change(&f, fixture_lead_t_again);
    fixture_change(&f, fixture_lead_t_again);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    assert_int_equal(fetch_of_epochs(c, 1, 2, 1)->error_code, KE_OFFSET_OUT_OF_RANGE); // not that it diverges
    p.offset = 10;
    out = client_call(c, KP_API_DELETE_RECORDS, 2, &in);
    assert_int_equal(out->topics[0].partitions[0].error_code, KE_OFFSET_OUT_OF_RANGE);
    p.offset = -1;
    out = client_call(c, KP_API_DELETE_RECORDS, 2, &in);
    assert_int_equal(out->topics[0].partitions[0].low_watermark, 4);
}

static void an_acknowledged_deletion_survives_a_kill(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_delete_records_request in;
    struct kp_delete_records_request_delete_records_topic t;
    struct kp_delete_records_request_delete_records_partition p;
    kp_delete_records_request_init(&in);
    kp_delete_records_request_delete_records_topic_init(&t);
    kp_delete_records_request_delete_records_partition_init(&p);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    in.topics = &t;
    in.topics_count = 1;
    t.name = SLICE_LIT("t");
    t.partitions = &p;
    t.partitions_count = 1;
    p.offset = 2;
    (void)client_call(c, KP_API_DELETE_RECORDS, 2, &in);
    fixture_restart(&f, false);
    assert_int_equal(list(fixture_connect(&f, 1), 9, -2)->offset, 2);
}

static void log_directories_list_their_partitions(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_describe_log_dirs_request in;
    kp_describe_log_dirs_request_init(&in);
    in.topics_count = -1;
    struct kp_describe_log_dirs_response *out = client_call(c, KP_API_DESCRIBE_LOG_DIRS, 4, &in);
    assert_int_equal(out->results_count, 1);
    assert_int_equal(out->results[0].error_code, KE_NONE);
    assert_int_equal(out->results[0].topics_count, 5);
}

// ---- memory ---------------------------------------------------------------------------------------------

static void round_of_requests(struct client *c, log_offset *end)
{
    for (int i = 0; i < 20; i++) {
        (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), end);
        (void)client_fetch(c, *end, 0);
    }
    for (unsigned i = 0; i < c->replies_count; i++) {
        free((void *)(uintptr_t)c->replies[i].data);
    }
    c->replies_taken = c->replies_count = 0;
}

static void requests_leave_no_memory_behind(void **unused)
{
    (void)unused;
    log_offset end = 0;
    struct client *c = fixture_connect(&f, 0);
    round_of_requests(c, &end);
    uint64_t before = world_host_memory(f.host);
    for (int i = 0; i < 10; i++) {
        round_of_requests(c, &end);
    }
    assert_true(world_host_memory(f.host) <= before + 4096); // the sparse index may grow
}

#define BROKER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("broker_fetch")
{
    const struct CMUnitTest tests[] = {
        BROKER_TEST(an_empty_fetch_waits_its_time),
        BROKER_TEST(an_append_wakes_a_waiting_fetch),
        BROKER_TEST(a_fetch_waits_for_min_bytes),
        BROKER_TEST(a_fetch_that_has_come_to_its_limit_does_not_wait),
        BROKER_TEST(a_fetch_of_an_older_segment_does_not_wait),
        BROKER_TEST(a_reader_that_goes_away_while_it_waits_leaves_nothing_behind),
        BROKER_TEST(a_reader_that_goes_away_while_its_bytes_are_read_ahead_is_ended_once),
        BROKER_TEST(offsets_outside_the_log_are_out_of_range),
        BROKER_TEST(a_fetcher_whose_log_diverges_is_told_where),
        BROKER_TEST(a_fetch_of_a_newer_leader_epoch_is_sent_back),
        BROKER_TEST(cold_bytes_are_read_ahead_and_then_sent),
        BROKER_TEST(a_cold_partition_does_not_wait_for_a_busy_one),
        BROKER_TEST(a_slow_disk_gives_the_cold_partitions_that_it_has_read_so_far),
        BROKER_TEST(incremental_fetches_without_news_wait_and_tell_nothing),
        BROKER_TEST(an_unknown_topic_id_is_told_at_once),
        BROKER_TEST(a_new_topic_begins_and_ends_at_0),
        BROKER_TEST(offsets_are_found_by_time),
        BROKER_TEST(special_times_need_their_version),
        BROKER_TEST(deleted_records_are_gone_for_fetch_and_offsets),
        BROKER_TEST(an_acknowledged_deletion_survives_a_kill),
        BROKER_TEST(log_directories_list_their_partitions),
        BROKER_TEST(requests_leave_no_memory_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
