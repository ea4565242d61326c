// SPDX-License-Identifier: Apache-2.0
// Loads an idle log for a reader in the background, and unloads it afterwards if it has not changed.
#ifndef KRAFT_STORAGE_LOG_VISIT_H
#define KRAFT_STORAGE_LOG_VISIT_H

#include "storage/log/log.h"

struct plog_visit {
    const struct partition_log *log; // only compared: it may be freed meanwhile
    log_offset start, end;           // before the load
    leader_epoch epoch_due;          // before the load
    bool changed;                    // before the load
    leader_epoch last_epoch;         // after the load
    uint64_t generation;             // after the load
};

// Both are called under the owner's locks. Loads a log that is not loaded; errors as for plog_load. Slow.
int plog_visit_begin(struct partition_log *log, struct plog_visit *visit, struct errmsg *msg);
// False: the log has changed or is damaged, and stays loaded.
bool plog_visit_end(struct partition_log *log, const struct plog_visit *visit);

// Whether compaction may have removed records, here or on a replica that this one was copied from. For a log
// that is not loaded, false is not final.
bool plog_may_be_compacted(const struct partition_log *log);

#endif
