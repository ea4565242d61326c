// SPDX-License-Identifier: Apache-2.0
// Which of a coordinator's attempts a marker belongs to. A leader refuses outdated ones by it.
//
// Only markers that raise no producer epoch carry it. partition_attempts.h has the rule.
#ifndef KRAFT_TXN_ATTEMPT_H
#define KRAFT_TXN_ATTEMPT_H

#include "core/base/types.h"
#include "core/base/uuid.h"

// The numbers are sent.
enum attempt_kind {
    ATTEMPT_UNTOLD, // the other fields mean nothing
    ATTEMPT_FIRST,
    ATTEMPT_REPEATED, // an earlier copy of the marker may still be on its way
    ATTEMPT_KINDS
};

struct marker_attempt {
    struct uuid topic_id;      // as the coordinator knew the partition when it sent the marker
    uint64_t number;           // rises within a coordinator epoch
    leader_epoch leader_epoch; // likewise as the coordinator knew it
    enum attempt_kind kind;
};

#define MARKER_ATTEMPT_BYTES 29

void marker_attempt_encode(const struct marker_attempt *attempt, uint8_t out[MARKER_ATTEMPT_BYTES]);
// The entry of a list at `index`. It is untold if the list is too short, or if its kind is unknown.
struct marker_attempt marker_attempt_decode(struct slice list, size_t index);

#endif
