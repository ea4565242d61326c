// SPDX-License-Identifier: Apache-2.0
// Cheap checks on the records that a fetch takes from a file, which the broker sends without reading them.
#ifndef KRAFT_SERVER_READ_GUARD_H
#define KRAFT_SERVER_READ_GUARD_H

#include "core/server/partition/partition.h"

// Where a read for another replica should end, at most `bound`. It ends with the leader epoch, so that the
// first batch of every epoch is one whose header read_guard_check_locked sees.
log_offset read_guard_bound_locked(struct partition *p, const struct partition_read_args *args,
                                   log_offset bound);
// Looks at the first batch header of out->range, and has the range verified if that looks wrong or the reader
// keeps asking for it.
//   ERR_CORRUPT  the header cannot be right
//   ERR_BUSY     send nothing yet; the partition's watches are woken when the range has been verified
int read_guard_check_locked(struct partition *p, const struct partition_read_args *args,
                            const struct partition_read *out, time_ms now);

#endif
