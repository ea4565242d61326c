// SPDX-License-Identifier: Apache-2.0
// Loads an idle log for a reader in the background, and unloads it afterwards if it has not changed.
#ifndef KRAFT_STORAGE_LOG_VISIT_H
#define KRAFT_STORAGE_LOG_VISIT_H

#include "storage/log/log_loan.h"

struct plog_visit {
    const struct partition_log *log; // only compared: it may be freed meanwhile
    log_offset start, end;           // before the load
    struct plog_idle idle;           // before the load
    leader_epoch last_epoch;         // after the load
    uint64_t generation;             // after the load
};

// Both are called under the owner's locks. Loads an idle log as plog_load_unlocking does. Slow.
int plog_visit_begin(struct partition_log *log, struct mutex *lock, struct plog_visit *visit,
                     struct errmsg *msg);
// False: the log has changed or is damaged, and stays loaded.
bool plog_visit_end(struct partition_log *log, const struct plog_visit *visit);

// Whether compaction may have removed records, here or on a replica that this one was copied from. For a log
// that is not loaded, false is not final.
bool plog_may_be_compacted(const struct partition_log *log);

#endif
