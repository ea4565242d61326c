// SPDX-License-Identifier: Apache-2.0
// The outcome of a transaction, as its coordinator sends it to each partition.
#ifndef KRAFT_RECORD_MARKER_H
#define KRAFT_RECORD_MARKER_H

#include <stdbool.h>
#include <stdint.h>

// The fork of a promoted mirror is a run of abort markers with this coordinator epoch: first one of a
// producer that nobody else can be, then one for each open transaction. The first makes a log forget all
// producers without a transaction, and each of the others its own. Clients see ordinary markers.
#define MARKER_FORK_EPOCH INT32_MAX
#define MARKER_FORK_PRODUCER INT64_MAX

struct txn_marker {
    int64_t producer_id;
    int16_t producer_epoch;
    bool commit;
    bool bumps_epoch; // transaction version 2: the epoch is above that of the transaction's records
    bool is_presumed; // an abort, although the transaction may have been committed; the batch does not say so
    int32_t coordinator_epoch; // leader epoch of the coordinator's partition
};

#endif
