// SPDX-License-Identifier: Apache-2.0
// Names of cutoff files: record batches that left a log and are saved in its directory.
//
//   OFFSET.cutoff[.N], BASE.log.cutoff[.N]   cut off by recovery; removed once the log has them again
//   OFFSET.damaged.cutoff[.N]                given up (storage/repair/log_give_up.h); removed only on request
//   BASE.found.cutoff[.N]                    in an open segment's place (log_deleted_files.h); the same
//   OFFSET.REASON-TIME.cutoff                cut off by a follower at TIME (ms); removed when space is short
//   OFFSET.committed-TIME-fork-N.cutoff      the tail that a failback has cut at N; removed only on request
//   OFFSET.committed-TIME-from-B-fork-N.cutoff   the same, if it belongs from B on
//   OFFSET.recopied-TIME.cutoff              a copy that a mirror has made anew; removed only on request
//
// Neither Apache Kafka nor an earlier release opens or removes a file with such a name.
#ifndef KRAFT_STORAGE_CUTOFF_H
#define KRAFT_STORAGE_CUTOFF_H

#include "core/base/types.h"

#define CUTOFF_NAME_BYTES 112 // of the longest name, with its NUL

// Why data was set aside. When space is short, the first three go in this order.
enum aside_reason {
    ASIDE_REPLACED,    // the follower started over, and the leader has these offsets
    ASIDE_UNCONFIRMED, // the leader lacks these records, and the follower does not know if they were
                       // committed
    ASIDE_COMMITTED,   // the leader lacks these records, and some are below the follower's high watermark
    ASIDE_RECOVERY,    // recovery found a torn or damaged batch
    ASIDE_DAMAGED,     // an operator has given the range up
    ASIDE_FOUND,       // somebody has put the file in the place of an open segment
    ASIDE_TAIL,        // the promoted cluster lacks these records
    ASIDE_RECOPIED,    // a mirror's old copy, of which its source may have lost a part
    ASIDE_STRAY,       // a whole partition directory that the metadata does not assign to this broker
    ASIDE_REASONS
};
const char *aside_reason_name(enum aside_reason reason);
static inline bool aside_reason_is_evictable(enum aside_reason reason)
{
    return reason <= ASIDE_COMMITTED;
}

struct cutoff_name {
    log_offset offset;        // no batch of the file begins below it
    enum aside_reason reason; // not ASIDE_STRAY
    time_ms time;             // when it was cut off; -1 unless it is evictable, a tail or recopied
    log_offset fork;          // of a tail: below it, only the transactions that were open there belong to it
    log_offset begin; // of a tail: where the first of those began, else the fork; 0 if unknown. Or a log
                      // start above the fork
};
// False: `text` is not exactly the name of a cutoff file.
bool cutoff_name_parse(const char *text, struct cutoff_name *out);
// For the reasons with a time.
void cutoff_name_format(const struct cutoff_name *name, char out[CUTOFF_NAME_BYTES]);

#endif
