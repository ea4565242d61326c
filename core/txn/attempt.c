// SPDX-License-Identifier: Apache-2.0
// The bytes of an attempt. KP_TAG_MARKER_ATTEMPTS has one for each partition of its marker, in their order:
//
//   0  uuid   topic id
//   16 int32  leader epoch
//   20 int64  number
//   28 int8   enum attempt_kind
#include "core/txn/attempt.h"

#include "core/base/bytes.h"

#define EPOCH_AT 16
#define NUMBER_AT 20
#define KIND_AT 28
_Static_assert(KIND_AT + 1 == MARKER_ATTEMPT_BYTES, "the kind is the last field");

void marker_attempt_encode(const struct marker_attempt *attempt, uint8_t out[MARKER_ATTEMPT_BYTES])
{
    memcpy(out, &attempt->topic_id, sizeof attempt->topic_id);
    bytes_store_be32(out + EPOCH_AT, (uint32_t)attempt->leader_epoch);
    bytes_store_be64(out + NUMBER_AT, attempt->number);
    out[KIND_AT] = (uint8_t)attempt->kind;
}

struct marker_attempt marker_attempt_decode(struct slice list, size_t index)
{
    struct marker_attempt attempt = {.kind = ATTEMPT_UNTOLD};
    if (index >= list.len / MARKER_ATTEMPT_BYTES)
        return attempt;
    const uint8_t *in = list.data + index * MARKER_ATTEMPT_BYTES;
    memcpy(&attempt.topic_id, in, sizeof attempt.topic_id);
    attempt.leader_epoch = (leader_epoch)bytes_load_be32(in + EPOCH_AT);
    attempt.number = bytes_load_be64(in + NUMBER_AT);
    if (in[KIND_AT] < ATTEMPT_KINDS)
        attempt.kind = (enum attempt_kind)in[KIND_AT];
    return attempt;
}
