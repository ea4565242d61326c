// SPDX-License-Identifier: Apache-2.0
// How the transactions end that are open at the start of a range whose markers may be lost.
//
// Without its marker, a transaction would stay open, or end as the producer's next one does.
#ifndef KRAFT_STORAGE_LOG_ENDINGS_H
#define KRAFT_STORAGE_LOG_ENDINGS_H

#include "core/record/given_up_range.h"
#include "storage/log/log_damage.h"

#define PLOG_ENDINGS_MAX 1024U

struct plog_ending {
    int64_t producer_id;
    log_offset last_offset; // of its last batch in front of the range
    time_ms timestamp;      // of that batch
    int16_t producer_epoch;
    enum txn_ending ending;
};

// For the range [from, to). *out has room for PLOG_ENDINGS_MAX. Reads the segment in front of the range and
// a bounded part behind it. Slow; takes the owner's locks, and holds `io_lock` throughout.
//   ERR_CANCELED  the log is gone or not loaded
int plog_find_endings(const struct plog_owner *owner, log_offset from, log_offset to, struct plog_ending *out,
                      unsigned *count, struct errmsg *msg);

#endif
