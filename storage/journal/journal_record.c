// SPDX-License-Identifier: Apache-2.0
// Encodes and checks the header, records and entries of a journal.
#include "storage/journal/journal_record.h"

#include <string.h>

#include "core/base/bytes.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"

#define MAGIC "KRAFTJ01"
#define MAGIC_BYTES 8
#define HEADER_CRC_AT 24
#define RECORD_CHECKED_FROM 12
#define TOPIC_BYTES_MAX 249

void journal_header_encode(struct journal_header header, uint8_t block[JOURNAL_BLOCK_BYTES])
{
    static const uint8_t magic[] = MAGIC;
    memset(block, 0, JOURNAL_BLOCK_BYTES);
    memcpy(block, magic, MAGIC_BYTES);
    bytes_store_be64(block + 8, header.salt);
    bytes_store_be64(block + 16, header.ring_bytes);
    bytes_store_be32(block + HEADER_CRC_AT, crc32c(block, HEADER_CRC_AT));
}

bool journal_header_decode(struct slice file, struct journal_header *out)
{
    if (file.len < JOURNAL_BLOCK_BYTES || memcmp(file.data, MAGIC, MAGIC_BYTES) != 0 ||
        bytes_load_be32(file.data + HEADER_CRC_AT) != crc32c(file.data, HEADER_CRC_AT))
        return false;
    *out = (struct journal_header){.salt = bytes_load_be64(file.data + 8),
                                   .ring_bytes = bytes_load_be64(file.data + 16)};
    return out->ring_bytes > 0;
}

// ---- records ----------------------------------------------------------------------------------------------
void journal_record_seal(const struct journal_record *r, uint64_t salt, uint8_t *at)
{
    size_t len = JOURNAL_RECORD_HEADER_BYTES + r->entries.len;
    bytes_store_be64(at, salt);
    bytes_store_be32(at + 12, (uint32_t)len);
    bytes_store_be64(at + 16, r->pos);
    bytes_store_be64(at + 24, r->follows);
    bytes_store_be64(at + 32, r->tail);
    bytes_store_be32(at + 8, crc32c(at + RECORD_CHECKED_FROM, len - RECORD_CHECKED_FROM));
}

// `rest` begins at byte `at` of the ring.
static bool decode_record(struct journal_header header, struct slice rest, uint64_t at,
                          struct journal_record *out)
{
    const uint8_t *p = rest.data;
    if (rest.len < JOURNAL_RECORD_HEADER_BYTES)
        return false;
    size_t len = bytes_load_be32(p + 12);
    if (len < JOURNAL_RECORD_HEADER_BYTES || len > rest.len)
        return false;
    *out = (struct journal_record){
        .pos = bytes_load_be64(p + 16),
        .follows = bytes_load_be64(p + 24),
        .tail = bytes_load_be64(p + 32),
        .entries = slice_of(p + JOURNAL_RECORD_HEADER_BYTES, len - JOURNAL_RECORD_HEADER_BYTES)};
    return out->pos <= INT64_MAX && out->pos % header.ring_bytes == at &&
           bytes_load_be32(p + 8) == crc32c(p + RECORD_CHECKED_FROM, len - RECORD_CHECKED_FROM);
}

bool journal_record_find(struct journal_header header, struct journal_window window, uint64_t *at,
                         uint64_t limit, struct journal_record *out)
{
    uint8_t salt[8];
    bytes_store_be64(salt, header.salt);
    const uint8_t *end = window.bytes.data + window.bytes.len;
    for (; *at < limit; ++*at) {
        const uint8_t *p = window.bytes.data + (*at - window.at);
        // A record usually begins where the last one ends. Under a sanitizer, a search checks the whole
        // window.
        if ((size_t)(end - p) < sizeof salt || memcmp(p, salt, sizeof salt) != 0)
            p = memmem(p, (size_t)(end - p), salt, sizeof salt);
        *at = p ? window.at + (uint64_t)(p - window.bytes.data) : limit;
        if (*at >= limit)
            return false;
        if (decode_record(header, slice_of(p, (size_t)(end - p)), *at, out)) {
            *at += JOURNAL_RECORD_HEADER_BYTES + out->entries.len;
            return true;
        }
    }
    return false;
}

// ---- entries ----------------------------------------------------------------------------------------------
uint8_t *journal_entry_encode(const struct journal_entry *e, uint8_t *at)
{
    at[0] = (uint8_t)e->kind;
    at[1] = (uint8_t)e->topic.len;
    bytes_store_be32(at + 2, (uint32_t)e->partition);
    memcpy(at + 6, &e->topic_id, sizeof e->topic_id);
    bytes_store_be32(at + 22, (uint32_t)e->epoch_before);
    bytes_store_be32(at + 26, (uint32_t)e->batches.len);
    memcpy(at + JOURNAL_ENTRY_HEADER_BYTES, e->topic.data, e->topic.len);
    return at + JOURNAL_ENTRY_HEADER_BYTES + e->topic.len;
}

// The name becomes part of a path.
static bool is_topic_name(struct slice name)
{
    return name.len > 0 && name.len <= TOPIC_BYTES_MAX && memchr(name.data, '/', name.len) == NULL &&
           memchr(name.data, 0, name.len) == NULL;
}

bool journal_entry_next(struct slice *rest, struct journal_entry *out)
{
    const uint8_t *p = rest->data;
    if (rest->len < JOURNAL_ENTRY_HEADER_BYTES)
        return false;
    size_t name_bytes = p[1];
    size_t batches_bytes = bytes_load_be32(p + 26);
    size_t len = JOURNAL_ENTRY_HEADER_BYTES + name_bytes + batches_bytes;
    if (len > rest->len || p[0] < JOURNAL_BATCHES || p[0] > JOURNAL_INVALIDATION)
        return false;
    *out = (struct journal_entry){.kind = (enum journal_entry_kind)p[0],
                                  .topic = slice_of(p + JOURNAL_ENTRY_HEADER_BYTES, name_bytes),
                                  .partition = (partition_id)bytes_load_be32(p + 2),
                                  .epoch_before = (leader_epoch)bytes_load_be32(p + 22),
                                  .batches = slice_of(p + len - batches_bytes, batches_bytes)};
    memcpy(&out->topic_id, p + 6, sizeof out->topic_id);
    log_offset end;
    if (out->partition < 0 || !is_topic_name(out->topic) ||
        (out->kind != JOURNAL_INVALIDATION && !journal_batches_are_sound(out->batches, &end)))
        return false;
    *rest = slice_of(p + len, rest->len - len);
    return true;
}

static bool starts_with_batch(struct slice bytes)
{
    const uint8_t *b = bytes.data;
    return bytes.len >= BATCH_HEADER_BYTES && batch_magic(b) == BATCH_MAGIC && batch_length(b) >= 0 &&
           batch_size(b) >= BATCH_HEADER_BYTES && batch_size(b) <= bytes.len && batch_base_offset(b) >= 0 &&
           batch_last_offset_delta(b) >= 0 && batch_base_offset(b) < INT64_MAX - batch_last_offset_delta(b) &&
           batch_check_crc(b, NULL) == 0;
}

bool journal_batches_are_sound(struct slice batches, log_offset *end)
{
    for (size_t at = 0; at < batches.len; at += batch_size(batches.data + at)) {
        const uint8_t *b = batches.data + at;
        if (!starts_with_batch(slice_of(b, batches.len - at)) || (at > 0 && batch_base_offset(b) != *end))
            return false;
        *end = batch_next_offset(b);
    }
    return batches.len > 0;
}
