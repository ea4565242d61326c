// SPDX-License-Identifier: Apache-2.0
// Batches that take long to unpack are validated off the data loop, and stay in order.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define LARGE (512U << 10)
#define VERSION 9

static struct fixture f;

static struct slice packed(enum codec codec, size_t value_bytes)
{
    struct builder b;
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    opts.codec = codec;
    builder_init(&b, &opts);
    builder_append(&b, -1, SLICE_NULL, slice_of(arena_zalloc(&f.arena, value_bytes), value_bytes), NULL, 0);
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    out = arena_dup_slice(&f.arena, out);
    builder_fini(&b);
    return out;
}

// Its header claims a second record, which only unpacking disproves.
static struct slice miscounted(struct slice batch)
{
    uint8_t *b = (uint8_t *)(uintptr_t)batch.data;
    batch_set_count(b, 2);
    batch_set_last_offset_delta(b, 1);
    batch_seal(b);
    return batch;
}

// To t-0, all in one request.
static void send_batches(struct client *c, const struct slice *batches, int32_t count)
{
    struct kp_produce_request_partition_produce_data parts[8] = {0};
    for (int32_t i = 0; i < count; i++)
        parts[i].records.bytes = batches[i];
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = parts, .partition_data_count = count};
    struct kp_produce_request in = {.acks = -1, .timeout_ms = 30000, .topic_data = &t, .topic_data_count = 1};
    client_send(c, KP_API_PRODUCE, VERSION, &in);
}

static const struct kp_produce_response_partition_produce_response *receive(struct client *c)
{
    const struct kp_produce_response *r = client_receive(c, KP_API_PRODUCE, VERSION);
    assert_true(slice_equal_str(r->responses[0].name, "t"));
    return r->responses[0].partition_responses;
}

// Offset 0 is written, and every pool job takes a second from then on.
static int setup(void **state)
{
    log_offset base;
    fixture_start(&f, 1);
    assert_int_equal(client_produce(fixture_connect(&f, 0), "t", 0, -1, packed(CODEC_NONE, 1), &base),
                     KE_NONE);
    world_host_set_job_us(f.host, 1000000, 1000000);
    return 0;
}

static int teardown(void **state)
{
    world_host_set_job_us(f.host, 0, 0);
    fixture_stop(&f);
    return 0;
}

static void other_connections_overtake_a_large_batch_and_its_own_does_not(void **state)
{
    struct client *heavy = &f.clients[0], *light = fixture_connect(&f, 1);
    log_offset next = 1;
    for (enum codec codec = CODEC_GZIP; codec < CODEC_COUNT; codec++, next += 3) {
        struct slice large = packed(codec, LARGE), small = packed(codec, 1000);
        send_batches(heavy, &large, 1);
        send_batches(heavy, &small, 1);
        world_run(f.world, 100);
        send_batches(light, &small, 1);
        assert_int_equal(receive(light)->base_offset, next);
        assert_int_equal(receive(heavy)->base_offset, next + 1);
        assert_int_equal(receive(heavy)->base_offset, next + 2);
    }
}

static void each_batch_gets_its_own_result_on_either_side_of_the_hand_over(void **state)
{
    struct slice batches[] = {packed(CODEC_NONE, 10),   miscounted(packed(CODEC_NONE, 10)),
                              packed(CODEC_LZ4, 10),    miscounted(packed(CODEC_GZIP, LARGE)),
                              packed(CODEC_LZ4, LARGE), miscounted(packed(CODEC_ZSTD, 10))};
    send_batches(&f.clients[0], batches, 6);
    const struct kp_produce_response_partition_produce_response *results = receive(&f.clients[0]);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(results[i].error_code, i % 2 ? KE_INVALID_RECORD : KE_NONE);
        assert_int_equal(results[i].base_offset, i % 2 ? -1 : 1 + i / 2);
    }
}

static void the_connection_goes_on_after_a_request_without_a_valid_batch(void **state)
{
    struct slice bad = miscounted(packed(CODEC_GZIP, LARGE)), good = packed(CODEC_NONE, 10);
    send_batches(&f.clients[0], &bad, 1);
    send_batches(&f.clients[0], &good, 1);
    assert_int_equal(receive(&f.clients[0])->error_code, KE_INVALID_RECORD);
    assert_int_equal(receive(&f.clients[0])->base_offset, 1);
}

static void the_broker_stops_while_a_batch_is_on_the_pool(void **state)
{
    struct slice large = packed(CODEC_GZIP, LARGE);
    send_batches(&f.clients[0], &large, 1);
    world_run(f.world, 100);
    assert_false(client_has_reply(&f.clients[0]));
}

TEST_GROUP("broker_unpack")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(other_connections_overtake_a_large_batch_and_its_own_does_not, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(each_batch_gets_its_own_result_on_either_side_of_the_hand_over, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_connection_goes_on_after_a_request_without_a_valid_batch, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_broker_stops_while_a_batch_is_on_the_pool, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
