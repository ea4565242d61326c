// SPDX-License-Identifier: Apache-2.0
// Drawn lives of a broker whose topics flush before they answer: requests to any number of partitions at
// once, on one disk or two, slow or fast, syncs that fail, and ends of all kinds. What was acknowledged is at
// its offset, once.
//
//   test_server broker_flushes [FIRST SEEDS]
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define PARTITIONS 12     // of the topic "wide"
#define CLIENTS 3         // connections that produce
#define IN_FLIGHT 12      // most requests of one under way
#define RECORDS_MAX 40000 // of one run

static struct fixture f; // one at a time
static uint64_t first_seed = 1, seeds = 12;

struct record_life {
    partition_id partition; // where it was sent
    log_offset acked;       // offset that was answered; -1: none
    log_offset found;       // offset where it was read last; -1: nowhere
};
struct sent {
    int first[PARTITIONS], count[PARTITIONS]; // numbers of the records for each
};
struct producer {
    struct client *c;            // connection
    struct sent sent[IN_FLIGHT]; // oldest first
    unsigned count;              // number of them
};
struct run {
    struct record_life records[RECORDS_MAX];       // by number
    int next;                                      // number of the next one
    unsigned clients, in_flight, width, batch_max; // habits of this run; the last two: partitions, records
    struct producer producers[CLIENTS];            // connections
    bool failing;                                  // a sync, a write or a write-back may fail in this life
};

static uint64_t between(uint64_t min, uint64_t max)
{
    return world_between(f.world, min, max);
}

// ---- produce --------------------------------------------------------------------------------------------
static struct slice numbered(struct run *r, partition_id partition, int count)
{
    struct builder b;
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    builder_init(&b, &opts);
    for (int i = 0; i < count; i++) {
        char value[16];
        int n = snprintf(value, sizeof value, "%d", r->next);
        r->records[r->next++] = (struct record_life){partition, -1, -1};
        builder_append(&b, 1000, SLICE_NULL, slice_of(value, (size_t)n), NULL, 0);
    }
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    out = arena_dup_slice(&f.arena, out);
    builder_fini(&b);
    return out;
}

static void send_one(struct run *r, struct producer *p)
{
    struct kp_produce_request in;
    struct kp_produce_request_topic_produce_data t;
    struct kp_produce_request_partition_produce_data to[PARTITIONS];
    struct sent *s = &p->sent[p->count++];
    partition_id at = (partition_id)between(0, PARTITIONS - 1);
    *s = (struct sent){.count = {0}};
    kp_produce_request_init(&in);
    kp_produce_request_topic_produce_data_init(&t);
    in.acks = between(0, 1) ? -1 : 1;
    in.timeout_ms = 60000;
    in.topic_data = &t;
    in.topic_data_count = 1;
    t.name = SLICE_LIT("wide");
    t.partition_data = to;
    t.partition_data_count = (int32_t)between(1, r->width);
    for (int32_t i = 0; i < t.partition_data_count; i++, at = (at + 1) % PARTITIONS) {
        kp_produce_request_partition_produce_data_init(&to[i]);
        s->first[at] = r->next;
        s->count[at] = (int)between(1, r->batch_max);
        to[i].index = at;
        to[i].records.bytes = numbered(r, at, s->count[at]);
    }
    client_send(p->c, KP_API_PRODUCE, 9, &in);
}

static void forget_replies(struct client *c)
{
    for (unsigned i = 0; i < c->replies_count; i++) {
        free((void *)(uintptr_t)c->replies[i].data);
    }
    c->replies_taken = c->replies_count = 0;
}

static void take_answer(struct run *r, struct producer *p)
{
    struct kp_produce_response *out = client_receive(p->c, KP_API_PRODUCE, 9);
    const struct sent *s = &p->sent[0];
    for (int32_t i = 0; i < out->responses[0].partition_responses_count; i++) {
        const struct kp_produce_response_partition_produce_response *a =
            &out->responses[0].partition_responses[i];
        if (r->failing && a->error_code == KE_KAFKA_STORAGE_ERROR) {
            continue; // what was sent may be there or not
        }
        assert_int_equal(a->error_code, KE_NONE);
        for (int n = 0; n < s->count[a->index]; n++) {
            r->records[s->first[a->index] + n].acked = a->base_offset + n;
        }
    }
    p->count--;
    for (unsigned i = 0; i < p->count; i++) {
        p->sent[i] = p->sent[i + 1];
    }
    if (!client_has_reply(p->c)) {
        forget_replies(p->c);
    }
}

static void produce_until(struct run *r, mono_us end)
{
    for (unsigned i = 0; i < r->clients; i++) {
        r->producers[i] = (struct producer){.c = fixture_connect(&f, i)};
    }
    while (world_now(f.world) < end && r->next + (int)(PARTITIONS * r->batch_max) < RECORDS_MAX) {
        struct producer *p = &r->producers[between(0, r->clients - 1)];
        if (client_has_reply(p->c)) {
            take_answer(r, p);
        } else if (p->count < r->in_flight) {
            send_one(r, p);
        } else {
            world_run(f.world, between(0, 2));
        }
    }
}

// ---- read -----------------------------------------------------------------------------------------------
static struct slice fetch(struct client *c, partition_id partition, log_offset offset)
{
    struct kp_fetch_response_partition_data *got = client_fetch_of(c, "wide", partition, offset);
    assert_int_equal(got->error_code, KE_NONE);
    return got->records.bytes;
}

static void note_batch(struct run *r, const uint8_t *batch, partition_id partition)
{
    struct record_iter records;
    struct record record;
    record_iter_init(&records, batch, NULL, NULL);
    while (record_iter_next(&records, &record, NULL) == 0) {
        char text[16] = "";
        memcpy(text, record.value.data, record.value.len);
        int number = (int)strtol(text, NULL, 10);
        assert_in_range(number, 0, r->next - 1);
        assert_int_equal(r->records[number].partition, partition);
        assert_int_equal(r->records[number].found, -1);
        r->records[number].found = record.offset;
    }
    record_iter_fini(&records);
}

static void check_logs(struct run *r)
{
    struct client *c = fixture_connect(&f, CLIENTS);
    for (int i = 0; i < r->next; i++) {
        r->records[i].found = -1;
    }
    for (partition_id p = 0; p < PARTITIONS; p++) {
        log_offset next = 0;
        for (struct slice bytes; (bytes = fetch(c, p, next)).len > 0;) {
            for (struct batch_iter it = batch_iter_of(bytes); batch_iter_next(&it);) {
                assert_int_equal(batch_check_crc(it.batch, NULL), 0);
                assert_int_equal(batch_base_offset(it.batch), next);
                note_batch(r, it.batch, p);
                next = batch_next_offset(it.batch);
            }
        }
    }
    for (int i = 0; i < r->next; i++) {
        const struct record_life *x = &r->records[i];
        if (x->acked >= 0 && x->found != x->acked) {
            fail_msg("record %d of partition %d was acknowledged at %lld and is at %lld", i,
                     (int)x->partition, (long long)x->acked, (long long)x->found);
        }
    }
    forget_replies(c);
}

// ---- lives ----------------------------------------------------------------------------------------------
static void run_with(uint64_t seed)
{
    struct run *r = calloc(1, sizeof *r);
    fixture_start_with(&f, seed, 1 + (unsigned)(seed % 2));
    r->clients = (unsigned)between(1, CLIENTS);
    r->in_flight = (unsigned)between(1, IN_FLIGHT);
    r->width = (unsigned)between(1, PARTITIONS);
    r->batch_max = (unsigned)between(1, 5);
    uint32_t slow = (uint32_t)between(10, 3000);
    world_host_set_disk_us(f.host, slow / 4, slow);
    uint64_t lives = between(2, 8);
    for (uint64_t i = 0; i < lives; i++) {
        r->failing = between(0, 3) == 0;
        if (r->failing) {
            static const enum vfs_call kinds[] = {VFS_CALL_SYNC, VFS_CALL_WRITE, VFS_CALL_WRITE_BACK};
            enum vfs_call kind = kinds[between(0, 2)];
            vfs_faulty_fail(world_host_disk(f.host), kind, between(1, 10), ERR_IO, false, false);
        }
        produce_until(r, world_now(f.world) + between(0, 60000));
        uint64_t end = r->failing ? 5 : between(0, 5); // a directory that has failed cannot be closed
        vfs_faulty_heal(world_host_disk(f.host));
        if (end > 1) {
            fixture_lose_power(&f);
        } else {
            fixture_restart(&f, end == 1);
        }
        check_logs(r);
    }
    fixture_stop(&f);
    free(r);
}

static void what_was_flushed_together_survives(void **unused)
{
    (void)unused;
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        printf("seed %llu\n", (unsigned long long)seed);
        (void)fflush(stdout);
        run_with(seed);
    }
}

TEST_GROUP("broker_flushes")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_was_flushed_together_survives)};
    if (argc == 3) {
        first_seed = strtoull(argv[1], NULL, 10);
        seeds = strtoull(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
