// SPDX-License-Identifier: Apache-2.0
// Where a transaction lies in a partition. Its leader tells the coordinator with the answer to the marker.
#ifndef KRAFT_TXN_SPAN_H
#define KRAFT_TXN_SPAN_H

#include "core/base/types.h"
#include "core/base/uuid.h"

// A log that has lost its end gives the same offsets out again, but never in the same leader epoch.
struct log_position {
    leader_epoch epoch; // -1: the position is not known
    log_offset offset;
};

static inline bool position_is_before(struct log_position a, struct log_position b)
{
    return a.epoch != b.epoch ? a.epoch < b.epoch : a.offset < b.offset;
}

struct txn_span {
    struct uuid topic_id;     // zero: the leader has told nothing
    struct log_position from; // of the first batch; not known if the marker has found none open
    struct log_position to;   // of the marker
};

#define TXN_SPAN_BYTES 40

void txn_span_encode(const struct txn_span *span, uint8_t out[TXN_SPAN_BYTES]);
struct txn_span txn_span_decode(struct slice bytes); // zero if the bytes are too few

#endif
