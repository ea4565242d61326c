// SPDX-License-Identifier: Apache-2.0
// The outcome of a transaction, as its coordinator sends it to each partition.
#ifndef KRAFT_RECORD_MARKER_H
#define KRAFT_RECORD_MARKER_H

#include <stdbool.h>
#include <stdint.h>

struct txn_marker {
    int64_t producer_id;
    int16_t producer_epoch;
    bool commit;
    bool bumps_epoch;          // transaction version 2: the epoch is above that of the transaction's records
    int32_t coordinator_epoch; // leader epoch of the coordinator's partition
};

#endif
