// SPDX-License-Identifier: Apache-2.0
// The `producer-batches` file: the recent batches of each producer. Kafka's snapshot holds only the last.
//
//   offset size field
//        0    2 version            1
//        2    4 CRC-32C            of byte 6 to the end
//        6      for each producer with more than one batch:
//              0  8 producer id
//              8  2 producer epoch
//             10  1 count          2 to 5
//             11 24 each, oldest first: i32 last sequence, i32 offset delta, i64 last offset, i64 timestamp
//
// The file belongs to no particular snapshot. A producer's list is used up to the batch that the snapshot
// names, and not at all without that batch, so an outdated file does no harm.
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/format/producer_state.h"

#define VERSION 1
#define HEADER_BYTES 6
#define PRODUCER_BYTES 11
#define BATCH_BYTES 24

void producer_batches_encode(const struct producer_states *p, uint8_t **out, size_t *len)
{
    size_t count = producer_states_count(p);
    uint8_t *buf = mem_alloc(HEADER_BYTES + count * (PRODUCER_BYTES + PRODUCER_BATCHES * BATCH_BYTES));
    uint8_t *at = buf + HEADER_BYTES;
    for (unsigned i = 0; i < count; i++) {
        const struct producer_entry *e = producer_states_at(p, i);
        if (e->batches_count < 2)
            continue;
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
    while (decode_producer(&rest, &saved))
        producer_states_recall(p, &saved);
    return rest.len == 0;
}
