// SPDX-License-Identifier: Apache-2.0
// The `producer-batches` file: the recent batches of each producer, and since when it is silent. Kafka's
// snapshot holds only the last batch.
//
//   offset size field
//        0    2 version            1
//        2    4 CRC-32C            of byte 6 to the end
//        6      for each producer with more than one batch:
//              0  8 producer id
//              8  2 producer epoch
//             10  1 count          2 to 5
//             11 24 each, oldest first: i32 last sequence, i32 offset delta, i64 last offset, i64 timestamp
//               and for each producer that a sweep has found silent:
//              0  8 producer id with all bits inverted, so that releases before 0.7.0 know no such producer
//              8  2 producer epoch
//             10  1 count          1
//             11  8 zeros
//             19  8 the offset behind its last batch; 0 if it has none in this epoch
//             27  8 the time since which it is silent
//
// The file belongs to no particular snapshot. A producer's list is used up to the batch that the snapshot
// names, and not at all without that batch, so an outdated file does no harm. Its silence counts only if the
// snapshot names the same last batch.
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/format/producer_state.h"

#define VERSION 1
#define HEADER_BYTES 6
#define PRODUCER_BYTES 11
#define BATCH_BYTES 24

static uint8_t *encode_producer(uint8_t *at, const struct producer_entry *e)
{
    bytes_store_be64(at, (uint64_t)e->producer_id);
    bytes_store_be16(at + 8, (uint16_t)e->producer_epoch);
    at[10] = e->batches_count;
    at += PRODUCER_BYTES;
    for (unsigned k = 0; k < e->batches_count; k++, at += BATCH_BYTES) {
        bytes_store_be32(at, (uint32_t)e->batches[k].last_sequence);
        bytes_store_be32(at + 4, (uint32_t)e->batches[k].offset_delta);
        bytes_store_be64(at + 8, (uint64_t)e->batches[k].last_offset);
        bytes_store_be64(at + 16, (uint64_t)e->batches[k].timestamp);
    }
    return at;
}

static log_offset end_of(const struct producer_entry *e)
{
    log_offset last = e->batches_count ? e->batches[e->batches_count - 1].last_offset : -1;
    return last < INT64_MAX ? last + 1 : last;
}

static uint8_t *encode_silence(uint8_t *at, const struct producer_entry *e)
{
    struct producer_entry silence = {.producer_id = ~e->producer_id,
                                     .producer_epoch = e->producer_epoch,
                                     .batches_count = 1,
                                     .batches = {{.last_offset = end_of(e), .timestamp = e->silent_since}}};
    return encode_producer(at, &silence);
}

static void recall_silence(struct producer_states *p, const struct producer_entry *silence)
{
    const struct producer_entry *e = producer_states_find(p, ~silence->producer_id);
    if (e && e->producer_epoch == silence->producer_epoch && silence->batches_count == 1 &&
        end_of(e) == silence->batches[0].last_offset)
        producer_states_note_silence(p, e->producer_id, silence->batches[0].timestamp);
}

void producer_batches_encode(const struct producer_states *p, uint8_t **out, size_t *len)
{
    size_t count = producer_states_count(p);
    uint8_t *buf =
        mem_alloc(HEADER_BYTES + count * (2 * PRODUCER_BYTES + (PRODUCER_BATCHES + 1) * BATCH_BYTES));
    uint8_t *at = buf + HEADER_BYTES;
    for (unsigned i = 0; i < count; i++) {
        const struct producer_entry *e = producer_states_at(p, i);
        if (e->batches_count > 1)
            at = encode_producer(at, e);
        if (e->silent_since != PRODUCER_ACTIVE && e->txn_first_offset < 0) // a marker moves no offset here
            at = encode_silence(at, e);
    }
    *len = (size_t)(at - buf);
    bytes_store_be16(buf, VERSION);
    bytes_store_be32(buf + 2, crc32c(buf + HEADER_BYTES, *len - HEADER_BYTES));
    *out = buf;
}

static bool decode_producer(struct slice *rest, struct producer_entry *e)
{
    if (rest->len < PRODUCER_BYTES)
        return false;
    *e = (struct producer_entry){.producer_id = (int64_t)bytes_load_be64(rest->data),
                                 .producer_epoch = (int16_t)bytes_load_be16(rest->data + 8),
                                 .batches_count = rest->data[10]};
    size_t size = PRODUCER_BYTES + (size_t)e->batches_count * BATCH_BYTES;
    if (e->batches_count > PRODUCER_BATCHES || size > rest->len)
        return false;
    const uint8_t *at = rest->data + PRODUCER_BYTES;
    for (unsigned k = 0; k < e->batches_count; k++, at += BATCH_BYTES) {
        e->batches[k] = (struct producer_batch_meta){.last_sequence = (int32_t)bytes_load_be32(at),
                                                     .offset_delta = (int32_t)bytes_load_be32(at + 4),
                                                     .last_offset = (log_offset)bytes_load_be64(at + 8),
                                                     .timestamp = (time_ms)bytes_load_be64(at + 16)};
        if (e->batches[k].offset_delta < 0 || e->batches[k].last_offset < 0)
            return false;
    }
    *rest = slice_of(rest->data + size, rest->len - size);
    return true;
}

bool producer_batches_merge(struct producer_states *p, struct slice bytes)
{
    if (bytes.len < HEADER_BYTES || bytes_load_be16(bytes.data) != VERSION)
        return false;
    struct slice rest = slice_of(bytes.data + HEADER_BYTES, bytes.len - HEADER_BYTES);
    if (crc32c(rest.data, rest.len) != bytes_load_be32(bytes.data + 2))
        return false;
    struct producer_entry saved;
    while (decode_producer(&rest, &saved)) {
        if (saved.producer_id < 0)
            recall_silence(p, &saved);
        else
            producer_states_recall(p, &saved);
    }
    return rest.len == 0;
}
