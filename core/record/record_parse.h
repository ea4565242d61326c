// SPDX-License-Identifier: Apache-2.0
// Takes one record apart. Inline, because validation runs it for every produced record. For core/record only.
#ifndef KRAFT_RECORD_RECORD_PARSE_H
#define KRAFT_RECORD_RECORD_PARSE_H

#include "core/base/bytes.h"
#include "core/record/source.h"

// What stands in front of a record's key.
struct record_head {
    int32_t body;            // bytes after the length field
    int64_t timestamp_delta; // from the base timestamp
    int32_t offset_delta;    // from the base offset
    int32_t key_bytes;       // -1 null
    uint8_t length_bytes;    // of the length field
    uint8_t attributes_at;   // where the attributes stand, from the record's first byte
    uint8_t offset_at;       // where the offset delta starts
    uint8_t offset_end;      // and ends
    uint8_t bytes;           // all of these, up to the key
};

// A zigzag number of 32 bits; most take one or two bytes.
static inline __attribute__((always_inline)) bool record__take_varint(const uint8_t **p, const uint8_t *end,
                                                                      int32_t *out)
{
    if (*p < end && **p < 0x80) {
        *out = zigzag_decode32(*(*p)++);
        return true;
    }
    if (end - *p >= 2 && (*p)[1] < 0x80) {
        *out = zigzag_decode32(((*p)[0] & 0x7fU) | (uint32_t)(*p)[1] << 7);
        *p += 2;
        return true;
    }
    size_t n = varint_read(*p, (size_t)(end - *p), out);
    *p += n;
    return n > 0;
}

// Reads the head of the record at [p, end). ERR_CORRUPT where it is cut off or cannot be.
static inline __attribute__((always_inline)) int record_head_parse(const uint8_t *p, const uint8_t *end,
                                                                   struct record_head *out)
{
    const uint8_t *q = p;
    if (!record__take_varint(&q, end, &out->body) || out->body < RECORD_BODY_BYTES_MIN) {
        return ERR_CORRUPT;
    }
    out->length_bytes = out->attributes_at = (uint8_t)(q - p);
    if ((size_t)out->body < (size_t)(end - q)) {
        end = q + out->body;
    }
    if (q == end) {
        return ERR_CORRUPT;
    }
    q++; // attributes
    size_t n = 1;
    if (q < end && *q < 0x80) {
        out->timestamp_delta = zigzag_decode64(*q);
    } else {
        n = varlong_read(q, (size_t)(end - q), &out->timestamp_delta);
    }
    if (n == 0) {
        return ERR_CORRUPT;
    }
    q += n;
    out->offset_at = (uint8_t)(q - p);
    if (!record__take_varint(&q, end, &out->offset_delta)) {
        return ERR_CORRUPT;
    }
    out->offset_end = (uint8_t)(q - p);
    if (!record__take_varint(&q, end, &out->key_bytes) || out->key_bytes < -1) {
        return ERR_CORRUPT;
    }
    out->bytes = (uint8_t)(q - p);
    return 0;
}

// Steps over a length field and as many bytes; -1 steps over nothing and is allowed only with `nullable`.
static inline __attribute__((always_inline)) bool record__take_bytes(const uint8_t **p, const uint8_t *end,
                                                                     bool nullable, struct slice *out)
{
    int32_t len;
    if (!record__take_varint(p, end, &len) || len < (nullable ? -1 : 0) || len > end - *p) {
        return false;
    }
    *out = len < 0 ? SLICE_NULL : slice_of(*p, (size_t)len);
    *p += len < 0 ? 0 : len;
    return true;
}

// Checks what follows the head of a record whose body ends exactly at `end`; `key` is its first byte after
// the head. Answers the parts by *value, *headers (their bytes) and *headers_count; each may be NULL.
static inline __attribute__((always_inline)) int record_tail_check(const uint8_t *key, const uint8_t *end,
                                                                   int32_t key_bytes, struct slice *value,
                                                                   struct slice *headers,
                                                                   int32_t *headers_count)
{
    const uint8_t *p = key;
    struct slice part;
    int32_t count;
    if (key_bytes > end - p) {
        return ERR_CORRUPT;
    }
    p += key_bytes > 0 ? key_bytes : 0;
    if (!record__take_bytes(&p, end, true, &part)) {
        return ERR_CORRUPT;
    }
    if (value) {
        *value = part;
    }
    if (!record__take_varint(&p, end, &count) || count < 0 || count > (end - p) / 2) {
        return ERR_CORRUPT;
    }
    if (headers_count) {
        *headers_count = count;
        *headers = slice_of(p, (size_t)(end - p));
    }
    for (int32_t i = 0; i < count; i++) {
        if (!record__take_bytes(&p, end, false, &part) || !record__take_bytes(&p, end, true, &part)) {
            return ERR_CORRUPT;
        }
    }
    return p == end ? 0 : ERR_CORRUPT;
}

#endif
