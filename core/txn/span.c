// SPDX-License-Identifier: Apache-2.0
// The bytes of a span, which are the value of KP_TAG_TXN_SPAN:
//
//   0  uuid   topic id
//   16 int32  leader epoch of the first batch
//   20 int64  its offset
//   28 int32  leader epoch of the marker
//   32 int64  its offset
#include "core/txn/span.h"

#include "core/base/bytes.h"

#define FROM_AT 16
#define TO_AT 28

static void store_position(uint8_t *out, struct log_position position)
{
    bytes_store_be32(out, (uint32_t)position.epoch);
    bytes_store_be64(out + 4, (uint64_t)position.offset);
}

static struct log_position load_position(const uint8_t *in)
{
    return (struct log_position){(leader_epoch)bytes_load_be32(in), (log_offset)bytes_load_be64(in + 4)};
}

void txn_span_encode(const struct txn_span *span, uint8_t out[TXN_SPAN_BYTES])
{
    memcpy(out, &span->topic_id, sizeof span->topic_id);
    store_position(out + FROM_AT, span->from);
    store_position(out + TO_AT, span->to);
}

struct txn_span txn_span_decode(struct slice bytes)
{
    struct txn_span span = {0};
    if (bytes.len < TXN_SPAN_BYTES)
        return span;
    memcpy(&span.topic_id, bytes.data, sizeof span.topic_id);
    span.from = load_position(bytes.data + FROM_AT);
    span.to = load_position(bytes.data + TO_AT);
    return span;
}
