// SPDX-License-Identifier: Apache-2.0
// A range of a partition whose records an operator has given up, and the markers that take their place.
#ifndef KRAFT_RECORD_GIVEN_UP_RANGE_H
#define KRAFT_RECORD_GIVEN_UP_RANGE_H

#include "core/base/types.h"

#define GIVEN_UP_RANGES_MAX 64   // of a partition, until all of its replicas have the gaps
#define GIVEN_UP_MARKERS_MAX 128 // of a range; they are stored in one metadata record

// Ends a transaction that was open at the start of the range.
struct given_up_marker {
    int64_t producer_id;
    time_ms timestamp; // of the producer's last batch in front of the range
    int16_t producer_epoch;
    bool commit;
};

struct given_up_range {
    log_offset from;       // the first offset
    log_offset to;         // the offset after the last one
    leader_epoch epoch;    // of the decision; batches of later epochs are other records, and stay
    int32_t markers_count; // they take the last offsets of the range
    struct given_up_marker markers[GIVEN_UP_MARKERS_MAX];
};

// What DescribeDamage asks of a replica.
enum damage_question {
    DAMAGE_QUESTION_NONE,
    DAMAGE_QUESTION_TRANSACTIONS,
    DAMAGE_QUESTION_GAP,
    DAMAGE_QUESTION_RETRY
};

// The marker that a transaction needs in the range. DescribeDamage sends these numbers.
enum txn_ending {
    ENDING_NONE,   // it is still open, or a later marker has its outcome
    ENDING_COMMIT, // as the transaction index and the producer state show
    ENDING_ABORT,
    ENDING_UNKNOWN, // those were built without the damaged batches
};

#endif
