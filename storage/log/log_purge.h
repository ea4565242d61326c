// SPDX-License-Identifier: Apache-2.0
// How far a log may lack tombstones and transaction markers.
//
// Compaction purges a tombstone or marker when it removes it for its age. Records that were copied from
// another log must not be combined with a purged range: nothing would delete or abort them.
#ifndef KRAFT_STORAGE_LOG_PURGE_H
#define KRAFT_STORAGE_LOG_PURGE_H

#include "storage/log/log.h"

struct log_purge {
    log_offset below; // no tombstone or marker is missing at or above this offset
    uint32_t count;   // changes with every purge while the log stays loaded
};

// All of these need a loaded log and the owner's lock.
//
// Where it is not known what was purged, as after compaction by Kafka or an older release, every missing
// offset counts as purged.
struct log_purge plog_purge_state(const struct partition_log *log);
static inline log_offset plog_purged_below(const struct partition_log *log)
{
    return plog_purge_state(log).below;
}
// Call it before appending whole `batches` from a log that is purged below `source_below`; -1: not known.
void plog_purge_inherit(struct partition_log *log, log_offset source_below, struct slice batches);

#endif
