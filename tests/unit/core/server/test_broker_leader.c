// SPDX-License-Identifier: Apache-2.0
// A broker that leads a replicated topic, with the test playing its follower, producers and consumers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/batch.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/request/limits.h"
#include "core/server/request/produce_window.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/small_file.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC "copied" // replicas 1 and 2
#define TOPIC_ID ((struct uuid){{[3] = 50}})
#define PARTITIONS 3
#define FOLLOWER 2
#define CONSUMER (-1)
#define FETCH_VERSION 18
#define LONG_WAIT_MS 20000
#define LATEST (-1)
#define EARLIEST (-2)

typedef struct kp_fetch_response_partition_data fetched;
typedef struct kp_produce_response_partition_produce_response produced;
typedef struct kp_list_offsets_response_list_offsets_partition_response listed;

// One side of a fetch session.
struct reader {
    struct client *client;
    struct kp_fetch_request request;
    struct kp_fetch_request_fetch_topic topic;
    struct kp_fetch_request_fetch_partition partitions[PARTITIONS];
};

static struct fixture f;
static struct client *client; // produces and administers
static struct reader follower, consumer;

static void add_topic(struct record_list *l)
{
    static int32_t replicas[] = {1, FOLLOWER};
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT(TOPIC);
    t->topic_id = TOPIC_ID;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
        p->topic_id = TOPIC_ID;
        p->partition_id = i;
        p->replicas = p->isr = replicas;
        p->replicas_count = p->isr_count = 2;
        p->leader = 1;
        p->leader_epoch = p->partition_epoch = 0;
    }
}

static struct kp_partition_change_record *elect(struct record_list *l, broker_id leader)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->leader = leader;
    return p;
}

static void lead_again(struct record_list *l)
{
    (void)elect(l, 1);
}

static void hand_over(struct record_list *l)
{
    (void)elect(l, FOLLOWER);
}

static void move_away(struct record_list *l)
{
    static int32_t replicas[] = {FOLLOWER};
    struct kp_partition_change_record *p = elect(l, FOLLOWER);
    p->replicas = p->isr = replicas;
    p->replicas_count = p->isr_count = 1;
}

static struct partition *partition(partition_id index)
{
    return replica_table_get(&f.broker.replicas->topics, TOPIC_ID, index);
}

// Sends the session's next fetch, naming its first `named` partitions.
static void send_fetch(struct reader *r, int32_t named, int32_t wait_ms)
{
    r->topic.partitions_count = named;
    r->request.max_wait_ms = wait_ms;
    client_send(r->client, KP_API_FETCH, FETCH_VERSION, &r->request);
    r->request.session_epoch++;
    world_run(f.world, 20);
}

// The response must be there. Returns the first partition in it, or NULL.
static fetched *response(struct reader *r)
{
    world_run(f.world, 20);
    assert_true(client_has_reply(r->client));
    struct kp_fetch_response *out = client_receive(r->client, KP_API_FETCH, FETCH_VERSION);
    assert_int_equal(out->error_code, KE_NONE);
    r->request.session_id = out->session_id;
    return out->responses_count > 0 ? out->responses[0].partitions : NULL;
}

static fetched *fetch_from(struct reader *r, log_offset offset)
{
    r->partitions[0].fetch_offset = offset;
    send_fetch(r, 1, 0);
    return response(r);
}

static void open_session(struct reader *r, unsigned connection, broker_id replica)
{
    r->client = fixture_connect(&f, connection);
    kp_fetch_request_init(&r->request);
    r->request.replica_state.replica_id = replica;
    r->request.replica_state.replica_epoch = replica; // as the fixture registers brokers
    r->request.min_bytes = 1;
    r->request.session_epoch = 0;
    r->request.topics = &r->topic;
    r->request.topics_count = 1;
    r->topic = (struct kp_fetch_request_fetch_topic){.topic_id = TOPIC_ID, .partitions = r->partitions};
    for (int32_t i = 0; i < PARTITIONS; i++) {
        kp_fetch_request_fetch_partition_init(&r->partitions[i]);
        r->partitions[i].partition = i;
        r->partitions[i].log_start_offset = 0;
        r->partitions[i].partition_max_bytes = 1 << 20;
    }
    send_fetch(r, PARTITIONS, 0);
    assert_int_equal(response(r)->error_code, KE_NONE);
}

static void produce(partition_id index, int32_t records)
{
    assert_int_equal(client_produce(client, TOPIC, index, 1, fixture_batch(&f, records, -1, -1), NULL),
                     KE_NONE);
}

static produced *produce_response(void)
{
    struct kp_produce_response *out = client_receive(client, KP_API_PRODUCE, 9);
    return out->responses[0].partition_responses;
}

// Asks for partitions 0, 1 and 0 again, or for the first `count` of those.
static listed *list_offsets(broker_id replica, int64_t time, int32_t count)
{
    struct kp_list_offsets_request_list_offsets_partition p[3];
    for (int32_t i = 0; i < count; i++) {
        kp_list_offsets_request_list_offsets_partition_init(&p[i]);
        p[i].partition_index = i % 2;
        p[i].timestamp = time;
    }
    struct kp_list_offsets_request_list_offsets_topic t = {
        .name = SLICE_LIT(TOPIC), .partitions = p, .partitions_count = count};
    struct kp_list_offsets_request in = {.replica_id = replica, .topics = &t, .topics_count = 1};
    struct kp_list_offsets_response *out = client_call(client, KP_API_LIST_OFFSETS, 9, &in);
    return out->topics[0].partitions;
}

static int setup(void **state)
{
    fixture_start(&f, 1);
    fixture_change(&f, add_topic);
    f.more_topics = add_topic;
    client = fixture_connect(&f, 0);
    open_session(&follower, 1, FOLLOWER);
    open_session(&consumer, 2, CONSUMER);
    return 0;
}

static int teardown(void **state)
{
    fixture_stop(&f);
    return 0;
}

static void followers_wake_at_the_log_end_and_consumers_at_the_high_watermark(void **state)
{
    send_fetch(&follower, 0, LONG_WAIT_MS);
    send_fetch(&consumer, 0, LONG_WAIT_MS);
    produce(0, 2);
    assert_true(response(&follower)->records.bytes.len > 0);
    assert_false(client_has_reply(consumer.client));
    follower.partitions[0].fetch_offset = 2;
    send_fetch(&follower, 1, LONG_WAIT_MS);
    assert_true(response(&consumer)->records.bytes.len > 0);
    assert_false(client_has_reply(follower.client));
}

static void a_follower_that_reports_its_high_watermark_learns_a_new_one_at_once(void **state)
{
    produce(0, 2);
    follower.partitions[0].fetch_offset = 2;
    follower.partitions[0].high_watermark = 0;
    send_fetch(&follower, 1, LONG_WAIT_MS);
    assert_int_equal(response(&follower)->high_watermark, 2);
}

static bool has_tail(void)
{
    return f.broker.env.tails.of[0].value > 0;
}

static void the_tail_serves_followers_and_consumers_what_the_log_has(void **state)
{
    produce(0, 1);
    produce(0, 1);
    struct slice sent = fetch_from(&follower, 1)->records.bytes;
    (void)fetch_from(&follower, 2);
    assert_true(has_tail());
    assert_true(sent.len > 0 && slice_equal(sent, fetch_from(&consumer, 1)->records.bytes));
    world_run(f.world, 3 * LOG_TAIL_SWEEP_MS);
    assert_false(has_tail());
    assert_true(slice_equal(sent, fetch_from(&consumer, 1)->records.bytes));
}

static void a_consumer_gets_nothing_uncommitted_from_the_tail(void **state)
{
    produce(0, 1);
    produce(0, 1);
    size_t second = fetch_from(&follower, 1)->records.bytes.len;
    assert_true(has_tail());
    assert_int_equal(fetch_from(&consumer, 0)->records.bytes.len, second);
}

static void a_large_batch_and_a_new_leader_end_the_tail(void **state)
{
    produce(0, 1);
    produce(0, 20000); // too large to keep, so the batch before it must not be served alone
    assert_false(has_tail());
    assert_true(fetch_from(&follower, 0)->records.bytes.len > LOG_TAIL_APPEND_BYTES_MAX);
    (void)fetch_from(&follower, 20001);
    produce(0, 1);
    assert_true(has_tail());
    fixture_change(&f, hand_over);
    assert_false(has_tail());
}

static void tails_keep_within_their_limit(void **state)
{
    f.broker.env.tails.loop_bytes_max = 0;
    produce(0, 1);
    assert_false(has_tail());
    assert_true(fetch_from(&follower, 0)->records.bytes.len > 0);
}

static void a_fetch_does_not_read_idle_partitions(void **state)
{
    time_ms first_read = partition(1)->state.others[0].last_fetch_ms;
    produce(2, 1);
    send_fetch(&follower, 0, LONG_WAIT_MS);
    assert_int_equal(response(&follower)->partition_index, 2);
    assert_true(partition(2)->state.others[0].last_fetch_ms > first_read);
    assert_int_equal(partition(1)->state.others[0].last_fetch_ms, first_read);
}

static void an_abandoned_session_stops_watching_after_one_change(void **state)
{
    assert_false(list_is_empty(&partition(0)->watches));
    fixture_change(&f, lead_again);
    assert_true(list_is_empty(&partition(0)->watches));
}

static void partitions_that_do_not_fit_a_response_take_turns(void **state)
{
    for (partition_id i = 0; i < PARTITIONS; i++) {
        produce(i, 1);
    }
    follower.request.max_bytes = 1;
    for (int32_t i = 0; i < 2 * PARTITIONS; i++) {
        send_fetch(&follower, 0, LONG_WAIT_MS);
        assert_int_equal(response(&follower)->partition_index, i % PARTITIONS);
    }
}

static void the_next_request_of_a_follower_ends_its_long_poll(void **state)
{
    struct kp_api_versions_request versions;
    kp_api_versions_request_init(&versions);
    send_fetch(&follower, 0, LONG_WAIT_MS);
    client_send(follower.client, KP_API_API_VERSIONS, 0, &versions);
    assert_null(response(&follower));
    assert_true(client_has_reply(follower.client));
}

static void a_consumer_is_sent_to_the_follower_in_its_rack(void **state)
{
    produce(0, 2);
    (void)fetch_from(&follower, 2);
    consumer.request.rack_id = SLICE_LIT("rack-2");
    assert_int_equal(fetch_from(&consumer, 0)->preferred_read_replica, -1);
    f.broker.settings.rack_aware_reads = true;
    send_fetch(&consumer, 1, LONG_WAIT_MS);
    const fetched *p = response(&consumer);
    assert_int_equal(p->preferred_read_replica, FOLLOWER);
    assert_int_equal(p->records.bytes.len, 0);
    fixture_change(&f, hand_over); // a follower serves the records itself
    p = fetch_from(&consumer, 0);
    assert_int_equal(p->preferred_read_replica, -1);
    assert_true(p->records.bytes.len > 0);
}

static void a_waiting_fetch_gets_the_new_leader_as_a_hint(void **state)
{
    consumer.partitions[0].current_leader_epoch = 0;
    send_fetch(&consumer, 1, LONG_WAIT_MS);
    fixture_change(&f, hand_over);
    const fetched *p = response(&consumer);
    assert_int_equal(p->error_code, KE_FENCED_LEADER_EPOCH);
    assert_int_equal(p->current_leader.leader_id, FOLLOWER);
    assert_int_equal(p->current_leader.leader_epoch, 1);
}

static void a_waiting_produce_gets_the_new_leader_as_a_hint(void **state)
{
    client->produce_version = 10;
    client_send_produce(client, TOPIC, 0, -1, fixture_batch(&f, 1, -1, -1));
    world_run(f.world, 20);
    fixture_change(&f, hand_over);
    struct kp_produce_response *out = client_receive(client, KP_API_PRODUCE, 10);
    const produced *p = out->responses[0].partition_responses;
    assert_int_equal(p->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(p->current_leader.leader_id, FOLLOWER);
    assert_int_equal(p->current_leader.leader_epoch, 1);
    assert_int_equal(out->node_endpoints_count, 1);
    assert_int_equal(out->node_endpoints[0].node_id, FOLLOWER);
}

static void a_produce_goes_on_waiting_when_only_the_epoch_rises(void **state)
{
    client_send_produce(client, TOPIC, 0, -1, fixture_batch(&f, 1, -1, -1));
    world_run(f.world, 20);
    fixture_change(&f, lead_again);
    assert_false(client_has_reply(client));
    (void)fetch_from(&follower, 1);
    assert_int_equal(produce_response()->error_code, KE_NONE);
}

static void a_partition_that_moved_away_is_not_reported_as_unknown(void **state)
{
    client_send_produce(client, TOPIC, 0, -1, fixture_batch(&f, 1, -1, -1));
    send_fetch(&consumer, 0, LONG_WAIT_MS);
    fixture_change(&f, move_away);
    assert_int_equal(produce_response()->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(response(&consumer)->error_code, KE_NOT_LEADER_OR_FOLLOWER);
}

static void a_new_leader_hides_the_log_end_from_consumers_until_it_is_committed(void **state)
{
    produce(0, 3);
    fixture_change(&f, lead_again);
    assert_int_equal(list_offsets(CONSUMER, LATEST, 1)->error_code, KE_OFFSET_NOT_AVAILABLE);
    assert_int_equal(list_offsets(CONSUMER, EARLIEST, 1)->offset, 0);
    assert_int_equal(list_offsets(FOLLOWER, LATEST, 1)->offset, 3);
    (void)fetch_from(&follower, 3);
    assert_int_equal(list_offsets(CONSUMER, LATEST, 1)->offset, 3);
}

// The predecessor may have acknowledged all five records.
static void a_new_leader_tells_no_consumer_that_the_log_ends_at_its_high_watermark(void **state)
{
    produce(0, 2);
    (void)fetch_from(&follower, 2);
    produce(0, 3);
    fixture_change(&f, lead_again);
    const fetched *p = fetch_from(&consumer, 0);
    assert_int_equal(batch_length(p->records.bytes.data) + BATCH_OVERHEAD_BYTES, p->records.bytes.len);
    assert_int_equal(p->high_watermark, 5);
    assert_int_equal(p->last_stable_offset, 5);
    assert_int_equal(fetch_from(&consumer, 2)->error_code, KE_OFFSET_NOT_AVAILABLE);

    send_fetch(&consumer, 1, LONG_WAIT_MS);
    assert_false(client_has_reply(consumer.client));
    (void)fetch_from(&follower, 5);
    assert_int_equal(batch_base_offset(response(&consumer)->records.bytes.data), 2);
}

// The comparison before a failback would take an empty response for a gap, and look past the records.
static void a_new_leader_tells_a_mirror_that_it_holds_records_back(void **state)
{
    produce(0, 2);
    (void)fetch_from(&follower, 2);
    produce(0, 3);
    fixture_change(&f, lead_again);
    consumer.partitions[0].fetch_offset = 2;
    kp_tag_add_flag(&consumer.request.unknown_tags, KP_TAG_MIRROR, &f.arena);
    send_fetch(&consumer, 1, 1);
    assert_int_equal(response(&consumer)->error_code, KE_OFFSET_NOT_AVAILABLE);
}

static void hand_over_and_leave_the_isr(struct record_list *l)
{
    static int32_t isr[] = {FOLLOWER};
    struct kp_partition_change_record *p = elect(l, FOLLOWER);
    p->isr = isr;
    p->isr_count = 1;
}

static void a_follower_names_its_log_end_and_serves_nobody_once_it_is_out_of_sync(void **state)
{
    produce(0, 3);
    fixture_change(&f, hand_over);
    assert_int_equal(fetch_from(&consumer, 0)->error_code, KE_OFFSET_NOT_AVAILABLE);
    send_fetch(&consumer, 1, 1);
    const fetched *p = response(&consumer);
    assert_int_equal(p->records.bytes.len, 0);
    assert_int_equal(p->high_watermark, 3);
    fixture_change(&f, hand_over_and_leave_the_isr);
    assert_int_equal(fetch_from(&consumer, 0)->error_code, KE_NOT_LEADER_OR_FOLLOWER);
}

static void list_offsets_refuses_a_partition_named_twice(void **state)
{
    const listed *p = list_offsets(CONSUMER, LATEST, 3);
    assert_int_equal(p[0].error_code, KE_INVALID_REQUEST);
    assert_int_equal(p[1].error_code, KE_NONE);
    assert_int_equal(p[2].error_code, KE_INVALID_REQUEST);
}

static void send_delete_records(log_offset offset)
{
    struct kp_delete_records_request_delete_records_partition p = {.offset = offset};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT(TOPIC), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request in = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_WAIT_MS};
    client_send(client, KP_API_DELETE_RECORDS, 2, &in);
}

static void the_tail_serves_nothing_that_was_trimmed(void **state)
{
    produce(0, 1);
    produce(0, 1);
    (void)fetch_from(&follower, 2);
    assert_true(has_tail());
    send_delete_records(1);
    world_run(f.world, 100);
    assert_int_equal(fetch_from(&consumer, 0)->error_code, KE_OFFSET_OUT_OF_RANGE);
}

static void delete_records_waits_for_the_follower_and_survives_a_power_loss(void **state)
{
    produce(0, 3);
    fixture_restart(&f, true); // the records are on disk
    client = fixture_connect(&f, 0);
    open_session(&follower, 1, FOLLOWER);
    (void)fetch_from(&follower, 3);
    send_fetch(&follower, 0, LONG_WAIT_MS);
    send_delete_records(2);
    assert_int_equal(response(&follower)->log_start_offset, 2);
    world_run(f.world, 200);
    assert_false(client_has_reply(client));
    follower.partitions[0].log_start_offset = 2;
    (void)fetch_from(&follower, 3);
    struct kp_delete_records_response *out = client_receive(client, KP_API_DELETE_RECORDS, 2);
    assert_int_equal(out->topics[0].partitions[0].low_watermark, 2);
    fixture_lose_power(&f);
    client = fixture_connect(&f, 0);
    assert_int_equal(list_offsets(CONSUMER, EARLIEST, 1)->offset, 2);
}

static void a_partition_that_is_new_in_a_session_learns_the_log_start_at_once(void **state)
{
    produce(0, 3);
    (void)fetch_from(&follower, 3);
    fixture_change(&f, lead_again);
    follower.partitions[0].current_leader_epoch = 1;
    follower.partitions[0].log_start_offset = 0;
    send_fetch(&follower, 1, LONG_WAIT_MS);
    world_run(f.world, 100);
    assert_false(client_has_reply(follower.client));
    send_delete_records(2);
    world_run(f.world, 100);
    assert_true(client_has_reply(follower.client));
    assert_int_equal(response(&follower)->log_start_offset, 2);
}

static void a_full_pipeline_is_read_again_when_half_of_it_is_answered(void **state)
{
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    for (int i = 0; i < REQUEST_PIPELINE_MAX + 10; i++) {
        client_send_produce(client, TOPIC, 0, -1, batch);
    }
    world_run(f.world, 200);
    assert_int_equal(partition(0)->state.log_end, REQUEST_PIPELINE_MAX);
    (void)fetch_from(&follower, REQUEST_PIPELINE_MAX / 2);
    assert_int_equal(partition(0)->state.log_end, REQUEST_PIPELINE_MAX + 10);
}

#define LARGE_RECORDS 8000 // about 100 kB

// Sends `count` large acks=all requests and returns the size of one.
static size_t send_large(int count)
{
    struct slice batch = fixture_batch(&f, LARGE_RECORDS, -1, -1);
    for (int i = 0; i < count; i++) {
        client_send_produce(client, TOPIC, 0, -1, batch);
    }
    world_run(f.world, 100);
    return batch.len;
}

static size_t uncommitted_batches(void)
{
    return (size_t)(partition(0)->state.log_end - partition(0)->state.high_watermark) / LARGE_RECORDS;
}

// The follower confirms the whole log after `delay_ms`.
static void replicate_after(uint64_t delay_ms)
{
    world_run(f.world, delay_ms);
    (void)fetch_from(&follower, partition(0)->state.log_end);
    world_run(f.world, 50);
}

static void a_burst_is_admitted_one_window_at_a_time(void **state)
{
    size_t size = send_large(60), first = uncommitted_batches();
    assert_in_range(first * size, PRODUCE_WINDOW_BYTES_FIRST - size, PRODUCE_WINDOW_BYTES_FIRST + size);
    replicate_after(0);
    assert_true(uncommitted_batches() > first);
    for (int round = 0; round < 10 && uncommitted_batches() > 0; round++) {
        replicate_after(0);
    }
    for (int i = 0; i < 60; i++) {
        assert_int_equal(produce_response()->base_offset, i * LARGE_RECORDS);
    }
}

static void a_slow_follower_shrinks_the_window(void **state)
{
    size_t size = send_large(60);
    for (int round = 0; round < 4; round++) {
        replicate_after(PRODUCE_WINDOW_LATE_US / 1000 + 1);
    }
    assert_in_range(uncommitted_batches() * size, 1, PRODUCE_WINDOW_BYTES_MIN + size);
}

static void a_connection_is_not_read_behind_a_late_request(void **state)
{
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    client_send_produce(client, TOPIC, 0, -1, batch);
    world_run(f.world, PRODUCE_WINDOW_LATE_US / 1000 + 100);
    for (int i = 0; i < 5; i++) {
        client_send_produce(client, TOPIC, 0, -1, batch);
    }
    world_run(f.world, 100);
    assert_int_equal(partition(0)->state.log_end, 2);
    assert_int_equal(client_produce(fixture_connect(&f, 3), TOPIC, 1, 1, batch, NULL), KE_NONE);
    replicate_after(0);
    assert_int_equal(partition(0)->state.log_end, 6);
}

static void requests_stay_in_order_while_their_log_is_loaded_on_the_pool(void **state)
{
    produce(0, 1);
    fixture_restart(&f, true);
    client = fixture_connect(&f, 0);
    assert_int_equal(client_produce(client, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    world_host_set_job_us(f.host, 500000, 500000);
    client_send_produce(client, TOPIC, 0, 1, fixture_batch(&f, 2, -1, -1));
    client_send_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, -1, -1));
    assert_int_equal(client_produce(fixture_connect(&f, 1), "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_NONE);
    world_run(f.world, 100);
    assert_false(client_has_reply(client));
    assert_int_equal(produce_response()->base_offset, 1);
    assert_int_equal(produce_response()->base_offset, 3);
}

static void a_few_stray_bytes_after_a_batch_are_dropped(void **state)
{
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    uint8_t *padded = arena_zalloc(&f.arena, batch.len + 12);
    memcpy(padded, batch.data, batch.len);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, slice_of(padded, batch.len + 3), NULL), KE_NONE);
    assert_int_equal(client_produce(client, TOPIC, 0, 1, slice_of(padded, batch.len + 12), NULL),
                     KE_INVALID_RECORD);
    assert_int_equal(fetch_from(&follower, 0)->records.bytes.len, batch.len);
}

static void a_repeated_batch_is_answered_with_its_stored_time(void **state)
{
    struct slice batch = fixture_batch(&f, 3, 7, 0); // timestamps 1000 to 1002
    client_send_produce(client, TOPIC, 0, 1, batch);
    assert_int_equal(produce_response()->log_append_time_ms, -1);
    client_send_produce(client, TOPIC, 0, 1, batch);
    assert_int_equal(produce_response()->log_append_time_ms, 1002);
}

static unsigned losses_reported;

static void count_loss(struct broker *b, const struct uuid *topic, partition_id index, const struct uuid *dir)
{
    losses_reported += uuid_equal(*dir, UUID_DIR_LOST);
}

static unsigned reports_begun;

static void count_report(struct broker *b, struct partition *p)
{
    reports_begun++;
}

// One round of the report of partition 0, after the answer in report->state. True: a loss is due.
static bool advance(struct log_report *report)
{
    (void)partition_report_advance(partition(0), report, METADATA_VERSION_DIRECTORIES, false);
    return report->state == REPORT_DUE && report->cause == REPORT_LOSS;
}

// As under a controller that does not serve ReportLogs.
static void assign_loss(void)
{
    struct log_report report = {.state = REPORT_NONE};
    assert_true(advance(&report));
    report.state = REPORT_UNHEARD;
    assert_false(advance(&report));
}

static void take_loss(struct log_report *report)
{
    report->state = REPORT_TAKEN;
    (void)advance(report);
}

// Leaves partition 0 unloaded, with its second record cut short.
static void restart_with_damage(void)
{
    produce(0, 1);
    produce(0, 1);
    fixture_restart(&f, true);
    struct vfs *fs = world_host_fs(f.host);
    struct vfs_file *file;
    uint64_t size;
    assert_int_equal(fs->ops->open(fs, "/data/" TOPIC "-0/00000000000000000000.log", VFS_WRITE, &file, NULL),
                     0);
    assert_int_equal(fs->ops->size(file, &size), 0);
    assert_int_equal(fs->ops->truncate(file, size - 1), 0);
    vfs_file_unref(file);
    f.ops.assign_replica_dir = count_loss;
    f.ops.report_log = count_report;
    losses_reported = reports_begun = 0;
    client = fixture_connect(&f, 0);
}

static int16_t try_produce(void)
{
    return client_produce(client, TOPIC, 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
}

static void a_follower_that_found_damage_does_not_serve_when_elected(void **state)
{
    restart_with_damage();
    fixture_change(&f, hand_over);
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER); // loads the log
    assign_loss();
    assert_int_equal(losses_reported, 1);
    fixture_change(&f, lead_again);
    assign_loss();
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(losses_reported, 2);
}

static void a_damaged_leader_does_not_serve_when_elected_again(void **state)
{
    restart_with_damage();
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER);
    assign_loss();
    fixture_change(&f, hand_over);
    fixture_change(&f, lead_again);
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER);
}

static void set_isr(struct kp_partition_change_record *p, broker_id first, broker_id second)
{
    p->isr = arena_dup(&f.arena, (broker_id[]){first, second}, 2 * sizeof(broker_id));
    p->isr_count = second < 0 ? 1 : 2;
}

static void leave_isr(struct record_list *l)
{
    set_isr(elect(l, LEADER_NO_CHANGE), FOLLOWER, -1);
}

static void leave_and_rejoin(struct record_list *l)
{
    leave_isr(l);
    set_isr(elect(l, LEADER_NO_CHANGE), 1, FOLLOWER);
}

static void rejoin_and_outlive_the_leader(struct record_list *l)
{
    leave_and_rejoin(l);
    set_isr(elect(l, 1), 1, -1);
}

static void leave_and_lead_uncleanly(struct record_list *l)
{
    leave_isr(l);
    struct kp_partition_change_record *p = elect(l, 1);
    set_isr(p, 1, -1);
    p->leader_recovery_state = RECOVERY_RECOVERING;
}

static void stay_as_last_member(struct record_list *l)
{
    set_isr(elect(l, LEADER_NONE), 1, -1);
}

static void wait_and_lead(struct record_list *l)
{
    (void)elect(l, LEADER_NO_CHANGE);
    lead_again(l);
}

// What happens around a loss report that the controller takes.
struct loss_case {
    void (*before)(struct record_list *l), (*after)(struct record_list *l);
    bool response_is_late; // it arrives after the metadata
    bool due_again;
    bool serves;
};

static void a_replica_that_is_back_in_the_isr_without_its_records_reports_again(void **state)
{
    static const struct loss_case cases[] = {
        {hand_over, leave_isr, false, false, false},
        {hand_over, leave_and_rejoin, false, true, false},
        {hand_over, leave_and_rejoin, true, true, false},
        {hand_over, rejoin_and_outlive_the_leader, false, true, false},
        {hand_over, rejoin_and_outlive_the_leader, true, true, false},
        {hand_over, leave_and_lead_uncleanly, false, false, true},
        {hand_over, leave_and_lead_uncleanly, true, false, true},
        {stay_as_last_member, wait_and_lead, false, false, true},
        {stay_as_last_member, wait_and_lead, true, false, true},
    };
    for (const struct loss_case *c = cases; c < cases + sizeof cases / sizeof *cases; c++) {
        assert_int_equal(teardown(state), 0);
        assert_int_equal(setup(state), 0);
        restart_with_damage();
        fixture_change(&f, c->before);
        assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER); // loads the log
        assert_int_equal(reports_begun, 1);
        struct log_report report = {.state = REPORT_NONE};
        assert_true(advance(&report));
        if (!c->response_is_late)
            take_loss(&report);
        fixture_change(&f, c->after);
        if (c->response_is_late)
            take_loss(&report);
        assert_int_equal(advance(&report), c->due_again);
        assert_int_equal(try_produce(), c->serves ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER);
        if (c->after == leave_and_rejoin) { // the leader may act on the same old fetch any number of times
            take_loss(&report);
            fixture_change(&f, leave_and_rejoin);
            assert_true(advance(&report));
        }
    }
}

// Leaves a log with a record at offset 0, and its end at 5.
static void end_in_a_gap(void)
{
    produce(0, 1);
    struct vfs *fs = world_host_fs(f.host);
    assert_int_equal(small_file_write(fs, "/data/" TOPIC "-0/00000000000000000005.log", SLICE_LIT(""), NULL),
                     0);
    assert_int_equal(small_file_write(fs, "/data/" TOPIC "-0/gap-limit", SLICE_LIT("5\n"), NULL), 0);
    assert_int_equal(fs->ops->sync_fs(fs, "/data"), 0);
    fixture_lose_power(&f); // which takes the notes, so the files count as the broker's own
    client = fixture_connect(&f, 0);
}

static void every_reader_reaches_a_log_end_that_lies_in_a_gap(void **state)
{
    end_in_a_gap();
    open_session(&follower, 1, FOLLOWER);
    struct slice end = fetch_from(&follower, 1)->records.bytes;
    assert_int_equal(end.len, BATCH_HEADER_BYTES);
    assert_int_equal(batch_check_crc(end.data, NULL), 0);
    assert_int_equal(batch_count(end.data), 0);
    assert_int_equal(batch_next_offset(end.data), 5);
    assert_int_equal(fetch_from(&follower, 5)->high_watermark, 5);

    open_session(&consumer, 1, CONSUMER);
    end = fetch_from(&consumer, 1)->records.bytes;
    assert_int_equal(end.len, BATCH_HEADER_BYTES);
    assert_int_equal(batch_next_offset(end.data), 5);
}

static void a_gap_that_was_read_ahead_is_not_taken_for_the_log_end(void **state)
{
    end_in_a_gap();
    open_session(&follower, 1, FOLLOWER);
    fetch_from(&follower, 5);
    struct partition *p = partition(0);
    time_ms now = node_wall(p->env->node);
    struct partition_read_args args = {
        .current_epoch = -1, .last_epoch = -1, .max_bytes = 1000, .min_one = true};
    struct partition_read first, read;
    struct wake_list wl = {.count = 0};
    partition_read(p, &args, now, &first, &wl);
    assert_non_null(first.range.file);
    const struct plog_verified gap = {
        .file = first.range.file, .generation = plog_generation(p->log), .from = 1, .to = 5, .at = now};
    produce(0, 2);
    fetch_from(&follower, 7);

    args.verified = &gap;
    for (args.offset = 1; args.offset < 5; args.offset++) {
        partition_read(p, &args, now, &read, &wl);
        assert_int_equal(read.bound, 7);
        assert_true(read.cold || read.range.len > BATCH_HEADER_BYTES);
        partition_read_release(&read);
    }
    partition_read_release(&first);
}

static void lead_alone(struct record_list *l, int32_t eligible_count)
{
    static int32_t isr[] = {1}, elr[] = {FOLLOWER};
    struct kp_partition_change_record *p = elect(l, 1);
    p->isr = isr;
    p->isr_count = 1;
    p->eligible_leader_replicas = elr;
    p->eligible_leader_replicas_count = eligible_count;
}

static void lead_with_an_eligible_replica(struct record_list *l)
{
    lead_alone(l, 1);
}

static void elect_uncleanly(struct record_list *l)
{
    (void)elect(l, LEADER_NONE);
    lead_alone(l, 0);
}

static void a_damaged_replica_yields_to_an_eligible_one_until_an_unclean_election(void **state)
{
    restart_with_damage();
    fixture_change(&f, hand_over);
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER); // loads the log
    assign_loss();
    fixture_change(&f, lead_with_an_eligible_replica);
    assign_loss();
    assert_int_equal(try_produce(), KE_NOT_LEADER_OR_FOLLOWER);
    fixture_change(&f, elect_uncleanly);
    assert_int_equal(try_produce(), KE_NONE);
}

static void set_min_isr(struct record_list *l, const char *value)
{
    struct kp_config_record *c = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    c->resource_type = CONFIG_RESOURCE_TOPIC;
    c->resource_name = SLICE_LIT(TOPIC);
    c->name = SLICE_LIT("min.insync.replicas");
    c->value = slice_str(value);
}

static void raise_min_isr_and_shrink(struct record_list *l)
{
    set_min_isr(l, "2");
    lead_with_an_eligible_replica(l);
}

static void hand_over_and_lower_min_isr(struct record_list *l)
{
    hand_over(l);
    set_min_isr(l, "1");
}

static void a_change_of_min_isr_commits_nothing_that_an_eligible_replica_lacks(void **state)
{
    produce(0, 1);
    fixture_change(&f, raise_min_isr_and_shrink);
    assert_int_equal(partition(0)->state.high_watermark, 0);
    fixture_change(&f, hand_over_and_lower_min_isr);
    assert_int_equal(partition(0)->state.high_watermark, 0);
}

#define LEADER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("broker_leader")
{
    const struct CMUnitTest tests[] = {
        LEADER_TEST(followers_wake_at_the_log_end_and_consumers_at_the_high_watermark),
        LEADER_TEST(a_follower_that_reports_its_high_watermark_learns_a_new_one_at_once),
        LEADER_TEST(the_tail_serves_followers_and_consumers_what_the_log_has),
        LEADER_TEST(a_consumer_gets_nothing_uncommitted_from_the_tail),
        LEADER_TEST(a_large_batch_and_a_new_leader_end_the_tail),
        LEADER_TEST(tails_keep_within_their_limit),
        LEADER_TEST(the_tail_serves_nothing_that_was_trimmed),
        LEADER_TEST(a_fetch_does_not_read_idle_partitions),
        LEADER_TEST(an_abandoned_session_stops_watching_after_one_change),
        LEADER_TEST(partitions_that_do_not_fit_a_response_take_turns),
        LEADER_TEST(the_next_request_of_a_follower_ends_its_long_poll),
        LEADER_TEST(a_consumer_is_sent_to_the_follower_in_its_rack),
        LEADER_TEST(a_waiting_fetch_gets_the_new_leader_as_a_hint),
        LEADER_TEST(a_waiting_produce_gets_the_new_leader_as_a_hint),
        LEADER_TEST(a_produce_goes_on_waiting_when_only_the_epoch_rises),
        LEADER_TEST(a_partition_that_moved_away_is_not_reported_as_unknown),
        LEADER_TEST(a_new_leader_hides_the_log_end_from_consumers_until_it_is_committed),
        LEADER_TEST(a_new_leader_tells_no_consumer_that_the_log_ends_at_its_high_watermark),
        LEADER_TEST(a_new_leader_tells_a_mirror_that_it_holds_records_back),
        LEADER_TEST(a_follower_names_its_log_end_and_serves_nobody_once_it_is_out_of_sync),
        LEADER_TEST(list_offsets_refuses_a_partition_named_twice),
        LEADER_TEST(delete_records_waits_for_the_follower_and_survives_a_power_loss),
        LEADER_TEST(a_partition_that_is_new_in_a_session_learns_the_log_start_at_once),
        LEADER_TEST(a_full_pipeline_is_read_again_when_half_of_it_is_answered),
        LEADER_TEST(a_burst_is_admitted_one_window_at_a_time),
        LEADER_TEST(a_slow_follower_shrinks_the_window),
        LEADER_TEST(a_connection_is_not_read_behind_a_late_request),
        LEADER_TEST(requests_stay_in_order_while_their_log_is_loaded_on_the_pool),
        LEADER_TEST(a_follower_that_found_damage_does_not_serve_when_elected),
        LEADER_TEST(a_damaged_leader_does_not_serve_when_elected_again),
        LEADER_TEST(a_replica_that_is_back_in_the_isr_without_its_records_reports_again),
        LEADER_TEST(every_reader_reaches_a_log_end_that_lies_in_a_gap),
        LEADER_TEST(a_gap_that_was_read_ahead_is_not_taken_for_the_log_end),
        LEADER_TEST(a_damaged_replica_yields_to_an_eligible_one_until_an_unclean_election),
        LEADER_TEST(a_change_of_min_isr_commits_nothing_that_an_eligible_replica_lacks),
        LEADER_TEST(a_few_stray_bytes_after_a_batch_are_dropped),
        LEADER_TEST(a_repeated_batch_is_answered_with_its_stored_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
