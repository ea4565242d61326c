// SPDX-License-Identifier: Apache-2.0
// The fast path over record keys. Whatever is unusual is left to record_iter_next.
#include "core/record/keys.h"

#include "core/record/source.h"

#define NULL_LENGTH 1 // -1 as a varint

// A varint of up to three bytes that is not negative; -1 for any other.
static inline int32_t take_small(const uint8_t **at)
{
    uint32_t v = *(*at)++;
    if (v & 0x80)
        v = (v & 0x7f) | (uint32_t) * (*at)++ << 7;
    if (v & 0x4000)
        v = (v & 0x3fff) | (uint32_t) * (*at)++ << 14;
    return v & 0x200001 ? -1 : (int32_t)(v >> 1);
}

// Returns the next record, or NULL unless a whole record with a key starts at `p`.
static inline const uint8_t *take_key(const uint8_t *p, const uint8_t *end, struct record_key *out)
{
    if (end - p < RECORD_HEAD_BYTES_MAX)
        return NULL;
    int32_t body = take_small(&p);
    if (body < 0 || body > end - p)
        return NULL;
    end = p + body;
    p++; // attributes
    for (int timestamp_bytes = 1; *p++ & 0x80; timestamp_bytes++)
        if (timestamp_bytes == VARLONG_BYTES_MAX)
            return NULL;
    int32_t delta = take_small(&p), key_bytes = take_small(&p);
    if (delta < 0 || key_bytes < 0 || key_bytes >= end - p)
        return NULL;
    const uint8_t *value = p + key_bytes;
    if ((*value & 1) && *value != NULL_LENGTH) // negative, in a longer form
        return NULL;
    *out = (struct record_key){slice_of(p, (size_t)key_bytes), delta, *value == NULL_LENGTH};
    return end;
}

int record_iter_next_keys(struct record_iter *it, struct record_key *out, unsigned max, unsigned *count,
                          struct errmsg *msg)
{
    struct record first; // this step may move the window, so it comes first
    *count = 0;
    int rc = record_iter_next(it, &first, msg);
    if (rc)
        return rc;
    out[0] = (struct record_key){first.key, first.offset_delta, slice_is_null(first.value)};
    const uint8_t *p = it->source.p, *end = it->source.end, *next;
    unsigned n = 1;
    max = (unsigned)it->left < max ? (unsigned)it->left + 1 : max;
    for (; n < max && (next = take_key(p, end, &out[n])); n++)
        p = next;
    it->source.p = p;
    it->left -= (int32_t)n - 1;
    *count = n;
    return 0;
}
