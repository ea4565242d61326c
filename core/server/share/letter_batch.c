// SPDX-License-Identifier: Apache-2.0
// Walks the ranges and the source log side by side, and writes a letter for each offset.
//
// A record that can never be copied gets a letter with headers only, because waiting would stall its group
// for good. One that cannot be read now ends the batch.
#include "core/server/share/letter_batch.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/mem.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_query.h"

#define HEADERS 6
#define NUMBER_BYTES 24
#define BATCH_BYTES_GOAL (1U << 20)     // only a single letter makes a larger batch
#define READ_BYTES (256U << 10)         // of the source at a time, or one batch
#define READS_MAX 128                   // for one batch of letters
#define UNPACKED_BYTES_MAX (128U << 20) // of one source batch; no new one is begun after this many in all
#define RECORD_BYTES_MIN (16U << 20)    // held to get past a record that is too large for a letter

struct walk {
    struct letter_batch *batch;
    int32_t range;     // that has `offset`
    log_offset offset; // needs the next letter
    bool ended;        // the ranges are done, the batch is full, or the source cannot be read on
    uint64_t unpacked; // bytes of records that were looked at
    struct plog_verified verified;
};

static struct slice decimal(char text[NUMBER_BYTES], int64_t value)
{
    return slice_of(text, (size_t)snprintf(text, NUMBER_BYTES, "%" PRId64, value));
}

static void advance(struct walk *w)
{
    const struct letter_batch *b = w->batch;
    if (w->offset < b->ranges[w->range].last)
        w->offset++;
    else if (++w->range < b->ranges_count)
        w->offset = b->ranges[w->range].first;
    else
        w->ended = true;
}

// Adds the letter for w->offset if there is room. `original` may be NULL. Names and texts are Kafka's,
// because applications match them.
static void add_letter(struct walk *w, const struct record *original)
{
    struct letter_batch *b = w->batch;
    const struct dead_letter_range *range = &b->ranges[w->range];
    char numbers[3][NUMBER_BYTES];
    const struct record_header headers[HEADERS] = {
        {SLICE_LIT("__dlq.errors.topic"), b->topic},
        {SLICE_LIT("__dlq.errors.partition"), decimal(numbers[0], b->partition)},
        {SLICE_LIT("__dlq.errors.offset"), decimal(numbers[1], w->offset)},
        {SLICE_LIT("__dlq.errors.group"), b->group},
        {SLICE_LIT("__dlq.errors.delivery.count"), decimal(numbers[2], range->count)},
        {SLICE_LIT("__dlq.errors.message"),
         slice_str(range->exhausted ? "Offset delivery count exceeded the threshold."
                                    : "Offset rejected by client.")},
    };
    bool copies = original && BATCH_HEADER_BYTES + builder_record_bound(original->key, original->value,
                                                                        headers, HEADERS) <=
                                  b->bytes_max;
    struct slice key = copies ? original->key : SLICE_NULL;
    struct slice value = copies ? original->value : SLICE_NULL;
    size_t bytes = builder_size(&b->letters) + builder_record_bound(key, value, headers, HEADERS);
    if (b->letters.count > 0 && (bytes > b->bytes_max || bytes > BATCH_BYTES_GOAL)) {
        w->ended = true;
        return;
    }
    builder_append(&b->letters, b->now, key, value, headers, HEADERS);
    b->last = w->offset;
    b->uncopied += b->source && !copies;
    advance(w);
}

static void add_bare_letters(struct walk *w, log_offset below)
{
    while (!w->ended && w->offset < below)
        add_letter(w, NULL);
}

static void fail(struct walk *w, int16_t error)
{
    w->batch->error = error;
    w->ended = true;
}

static void copy_records(struct walk *w, const uint8_t *batch)
{
    size_t held = w->batch->bytes_max > RECORD_BYTES_MIN ? w->batch->bytes_max : RECORD_BYTES_MIN;
    struct record_limits limits = {.unpacked_bytes_max = UNPACKED_BYTES_MAX + held,
                                   .record_bytes_max = (uint32_t)held};
    struct record_iter it;
    struct record record;
    record_iter_init(&it, batch, NULL, batch_codec(batch) == CODEC_NONE ? NULL : &limits);
    while (!w->ended && w->offset <= batch_last_offset(batch) && record_iter_next(&it, &record, NULL) == 0) {
        w->unpacked += record.size;
        add_bare_letters(w, record.offset);
        if (!w->ended && record.offset == w->offset)
            add_letter(w, &record);
    }
    w->unpacked += it.err == ERR_TOO_LARGE ? UNPACKED_BYTES_MAX : 0;
    record_iter_fini(&it);
}

static void copy_batches(struct walk *w, struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    bool intact = true;
    while (!w->ended && batch_iter_next(&it)) {
        if (batch_last_offset(it.batch) < w->offset)
            continue;
        intact = batch_check_crc(it.batch, NULL) == 0;
        if (!intact)
            break;
        if (!batch_is_control(it.batch))
            copy_records(w, it.batch);
        add_bare_letters(w, batch_last_offset(it.batch) + 1);
        w->ended |= w->unpacked >= UNPACKED_BYTES_MAX;
    }
    if (!w->ended && (!intact || it.rest.len > 0)) {
        partition_suspect(w->batch->source, w->offset, w->offset + 1);
        fail(w, KE_CORRUPT_MESSAGE);
    }
}

static void copy_range(struct walk *w, const struct partition_read *read)
{
    uint8_t *bytes = mem_alloc(read->range.len);
    if (partition_read_copy(read, bytes) == 0)
        copy_batches(w, slice_of(bytes, read->range.len));
    else
        fail(w, KE_KAFKA_STORAGE_ERROR);
    mem_free(bytes);
}

static void read_source(struct walk *w)
{
    struct partition *p = w->batch->source;
    struct partition_read_args args = {.offset = w->offset,
                                       .current_epoch = -1,
                                       .last_epoch = -1,
                                       .max_bytes = READ_BYTES,
                                       .min_one = true,
                                       .verified = &w->verified,
                                       .reader = READER_CONSUMER};
    struct partition_read found;
    struct wake_list wakes = {.count = 0};
    partition_read(p, &args, w->batch->now, &found, &wakes);
    wake_list_send(&wakes);
    if (found.error == KE_OFFSET_OUT_OF_RANGE && w->offset < partition_snapshot(p).log_start)
        add_bare_letters(w, partition_snapshot(p).log_start);
    else if (found.error != KE_NONE)
        fail(w, found.error);
    else if (found.cold)
        partition_read_ahead(p, READ_BYTES, false, w->batch->now, &found, &w->verified);
    else if (found.range.len > 0)
        copy_range(w, &found);
    else
        w->ended = true;
    partition_read_release(&found);
}

void letter_batch_build(struct letter_batch *b)
{
    struct walk w = {.batch = b, .offset = b->ranges[0].first};
    b->error = KE_NONE;
    if (!b->source) {
        add_bare_letters(&w, INT64_MAX);
        return;
    }
    b->error = partition_load(b->source);
    for (int reads = 0; b->error == KE_NONE && !w.ended && reads < READS_MAX; reads++)
        read_source(&w);
    plog_verified_release(&w.verified);
}
