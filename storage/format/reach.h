// SPDX-License-Identifier: Apache-2.0
// What a log knows of the compaction that has shaped its records, on this replica or on those it was copied
// from.
#ifndef KRAFT_STORAGE_REACH_H
#define KRAFT_STORAGE_REACH_H

#include "core/base/types.h"

struct log_reach {
    log_offset below;        // no record is missing in favour of one at or above this offset
    log_offset purge_below;  // no marker was purged because of a record at or above this offset
    log_offset clean_offset; // no copied record is replaced, deleted or aborted by one below this offset
    leader_epoch epoch;      // the records up to `below` were committed in this leader epoch or earlier
    bool is_partial;         // passes that recorded nothing, such as Kafka's, may have reached further
};

#endif
