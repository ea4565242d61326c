// SPDX-License-Identifier: Apache-2.0
// Fills partition 0 of a topic on this machine with 16 KiB batches of records with random keys.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include "core/base/hash.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tools/client/kclient.h"

#define BATCH_BYTES 16384
#define PRODUCE_VERSION 7
#define IN_FLIGHT 32

struct fill {
    uint64_t records, keys; // still to write; to draw from
    size_t value_bytes;     // half of them random, half zero
    struct builder builder;
};

static int next_batch(struct fill *f, struct slice *batch)
{
    static uint64_t value[BATCH_BYTES / 8];
    struct builder_options options = f->builder.opts;
    time_ms now = (time_ms)time(NULL) * 1000;
    builder_reset(&f->builder, &options);
    for (; f->records > 0 && builder_size(&f->builder) < BATCH_BYTES; f->records--) {
        uint64_t random = hash_u64(f->records), key[2] = {0, random % f->keys};
        for (size_t i = 0; i < f->value_bytes / 16; i++)
            value[i] = random *= 0x9e3779b97f4a7c15u;
        builder_append(&f->builder, now, slice_of(key, sizeof key), slice_of(value, f->value_bytes), NULL, 0);
    }
    return builder_finish(&f->builder, batch, NULL);
}

static int produce(struct fill *f, struct kclient_conn *conn, const char *name, struct errmsg *err)
{
    struct kp_produce_request_partition_produce_data partition = {0};
    struct kp_produce_request_topic_produce_data topic = {
        .name = slice_str(name), .partition_data = &partition, .partition_data_count = 1};
    struct kp_produce_request q = {
        .acks = 1, .timeout_ms = 60000, .topic_data = &topic, .topic_data_count = 1};
    struct kp_produce_response r;
    struct arena arena;
    arena_init(&arena);
    int rc = 0;
    for (int sent = 0; rc == 0 && (f->records > 0 || sent > 0); arena_reset(&arena)) {
        if (f->records > 0 && sent < IN_FLIGHT) {
            rc = next_batch(f, &partition.records.bytes);
            rc = rc ? rc : kclient_send(conn, KP_API_PRODUCE, PRODUCE_VERSION, &q, err);
            sent++;
            continue;
        }
        rc = kclient_receive(conn, KP_API_PRODUCE, PRODUCE_VERSION, &r, &arena, err);
        if (rc == 0 && r.responses[0].partition_responses[0].error_code)
            rc = err_set(err, ERR_IO, "error code %d", r.responses[0].partition_responses[0].error_code);
        sent--;
    }
    arena_fini(&arena);
    return rc;
}

int main(int argc, char **argv)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct fill f = {0};
    if (argc == 7 && codec_from_name(slice_str(argv[6]), &options.codec))
        f = (struct fill){.records = strtoull(argv[3], NULL, 10),
                          .keys = strtoull(argv[4], NULL, 10),
                          .value_bytes = strtoull(argv[5], NULL, 10)};
    if (f.keys == 0 || f.value_bytes > BATCH_BYTES) {
        (void)fputs("usage: fill_keyed PORT TOPIC RECORDS KEYS VALUE-BYTES CODEC\n", stderr);
        return 2;
    }
    struct kclient_conn *conn = NULL;
    struct errmsg err = {""};
    builder_init(&f.builder, &options);
    int rc = kclient_dial(&conn, "127.0.0.1", (uint16_t)strtol(argv[1], NULL, 10),
                          &(struct kclient_options){.client_id = "fill", .timeout_ms = 60000}, &err);
    if (rc || (rc = produce(&f, conn, argv[2], &err)))
        (void)fprintf(stderr, "fill_keyed: %s\n", err.text);
    kclient_hangup(conn);
    builder_fini(&f.builder);
    return rc != 0;
}
