// SPDX-License-Identifier: Apache-2.0
// A producer's connection in the production load. As in Java's producer, a request has a batch for each
// partition with records, and records that cannot be sent on time join a later request.
#include <time.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/bench/bench_production.h"

#define IN_FLIGHT 5
#define VALUE_WORDS 125     // 1,000 bytes, of which half compress
#define REQUEST_RECORDS 900 // max.request.size

typedef struct kp_produce_request_partition_produce_data partition_data;

struct state {
    struct sender *s;
    int32_t *led, led_count; // the broker's partitions
    int32_t *sequences;      // by partition
    int64_t taken;           // records
    struct builder builder;
    struct arena arena;
};

// When the request of a record is due. The senders' requests are spread evenly in time.
static int64_t due_ns(const struct sender *s, int64_t record)
{
    int64_t linger_ns = s->load->linger_ms * NS_PER_MS, senders = (int64_t)PRODUCERS * BROKERS;
    int64_t key_ns = s->load->key_records * senders * NS_PER_S / s->load->rate;
    int64_t made_ns = record / s->load->key_records * key_ns,
            gap_ns = key_ns > linger_ns ? key_ns : linger_ns;
    return s->load->start_ns + made_ns / linger_ns * linger_ns + s->number * gap_ns / senders;
}

static uint64_t key_of(const struct sender *s, int64_t record)
{
    return hash_u64((uint64_t)(record / s->load->key_records) * PRODUCERS * BROKERS + s->number);
}

static int32_t partition_of(const struct state *t, int64_t record)
{
    return t->led[key_of(t->s, record) % (uint64_t)t->led_count];
}

// Of the records from `first` up to `end` that belong to the partition of `first`. Marks them as `done`.
static partition_data build_batch(struct state *t, int64_t first, int64_t end, bool *done)
{
    int32_t index = partition_of(t, first);
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    options.codec = CODEC_LZ4;
    options.producer_id = t->s->producer_id;
    options.producer_epoch = 0;
    options.base_sequence = t->sequences[index];
    builder_reset(&t->builder, &options);
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    for (int64_t record = first; record < end; record++) {
        if (partition_of(t, record) != index)
            continue;
        uint64_t key = key_of(t->s, record), value[VALUE_WORDS] = {(uint64_t)due_ns(t->s, record)};
        for (unsigned i = 1; i < VALUE_WORDS / 2; i++)
            value[i] = hash_u64(key + (uint64_t)record * VALUE_WORDS + i);
        builder_append(&t->builder, wall.tv_sec * 1000 + wall.tv_nsec / NS_PER_MS, slice_of(&key, sizeof key),
                       slice_of(value, sizeof value), NULL, 0);
        t->sequences[index]++;
        done[record - t->taken] = true;
    }
    struct slice batch;
    if (builder_finish(&t->builder, &batch, NULL))
        errx(1, "a batch cannot be compressed");
    return (partition_data){.index = index, .records.bytes = arena_dup_slice(&t->arena, batch)};
}

static void send_due(struct state *t, int version)
{
    const struct production *load = t->s->load;
    int64_t now = kclient_now_ns(), until = now < load->end_ns ? now + 1 : load->end_ns, end = t->taken;
    while (end < t->taken + REQUEST_RECORDS && due_ns(t->s, end) < until)
        end++;
    bool done[REQUEST_RECORDS] = {false};
    struct kp_produce_request_topic_produce_data topic = {.name = slice_str(load->topic),
                                                          .topic_id = load->topic_id};
    topic.partition_data = arena_alloc(&t->arena, (size_t)(end - t->taken) * sizeof *topic.partition_data);
    for (int64_t record = t->taken; record < end; record++)
        if (!done[record - t->taken])
            topic.partition_data[topic.partition_data_count++] = build_batch(t, record, end, done);
    t->taken = end;
    const struct kp_produce_request q = {
        .acks = -1, .timeout_ms = load->options.timeout_ms, .topic_data = &topic, .topic_data_count = 1};
    struct errmsg err;
    if (kclient_send(t->s->conn, KP_API_PRODUCE, version, &q, &err))
        errx(1, "Produce: %s", err.text);
    t->s->load->requests++;
}

static void receive(struct state *t, int version)
{
    struct kp_produce_response r;
    struct errmsg err;
    if (kclient_receive(t->s->conn, KP_API_PRODUCE, version, &r, &t->arena, &err))
        errx(1, "Produce: %s", err.text);
    for (int32_t i = 0; i < r.responses[0].partition_responses_count; i++)
        production_check(r.responses[0].partition_responses[i].error_code, "Produce");
}

void *production_send(void *sender)
{
    struct sender *s = sender;
    struct production *load = s->load;
    struct state t = {.s = s,
                      .led = mem_calloc((size_t)load->partitions, sizeof *t.led),
                      .sequences = mem_calloc((size_t)load->partitions, sizeof *t.sequences)};
    for (int32_t i = 0; i < load->partitions; i++)
        if (load->leaders[i] == s->broker)
            t.led[t.led_count++] = i;
    if (t.led_count == 0)
        errx(1, "broker %d leads no partition", s->broker + 1);
    builder_init(&t.builder, &BUILDER_OPTIONS_DEFAULT);
    arena_init(&t.arena);
    int version = kclient_version(s->conn, KP_API_PRODUCE, -1);
    for (int64_t due; (due = due_ns(s, t.taken)) < load->end_ns; arena_reset(&t.arena)) {
        if (s->conn->in_flight < IN_FLIGHT && kclient_now_ns() >= due)
            send_due(&t, version);
        else if (s->conn->in_flight == IN_FLIGHT || kclient_wait_response(s->conn, due))
            receive(&t, version);
    }
    while (s->conn->in_flight > 0)
        receive(&t, version);
    load->acknowledged += t.taken;
    builder_fini(&t.builder);
    arena_fini(&t.arena);
    mem_free(t.sequences);
    mem_free(t.led);
    return NULL;
}
