// SPDX-License-Identifier: Apache-2.0
// How far compaction has reached in a log, so that a replica can tell whether its gaps are still right.
//
// Compaction removes a record in favour of a later, committed one. If the partition then loses the later
// record, as in an unclean election, this log has no value for the key, whereas another replica has the old
// one. The *reach* is the offset below which all those later records lie. A copy inherits it from its source,
// so a log that is still being copied can end below its own reach.
//
// The reach is synced in `checksums` before the log gets the gaps that it stands for.
#ifndef KRAFT_STORAGE_LOG_REACH_H
#define KRAFT_STORAGE_LOG_REACH_H

#include "storage/format/reach.h"
#include "storage/log/log_purge.h"

// All of these need the owner's lock. An idle log reads as one that was never compacted.
struct log_reach plog_reach(const struct partition_log *log);
// An upper bound of the reach, which needs the high watermark if the recorded reach is partial.
log_offset plog_reach_bound(const struct partition_log *log, log_offset high_watermark);

// ---- a follower ----
// `source` is the leader's reach with the present leader epoch. It is partial if the leader does not tell it.
// Whether plog_reach_inherit has anything to store.
bool plog_reach_would_change(const struct partition_log *log, struct log_reach source, struct slice batches);
// Call it before appending whole `batches` from that source. `lock` is as in log_prepare.h. Slow.
int plog_reach_inherit(struct partition_log *log, struct log_reach source, struct slice batches, time_ms now,
                       struct mutex *lock, struct errmsg *msg);

// ---- a leader ----
// Whether the log ends below its reach. As a leader's, it then lacks records that its followers may have.
static inline bool plog_ends_below_reach(const struct partition_log *log)
{
    return plog_end_offset(log) < plog_reach(log).below;
}
// What a leader tells its followers.
void plog_reach_of_leader(const struct partition_log *log, struct log_reach *reach, struct log_purge *purge);
// Call it before a leader appends. If the log ends below its reach, what was told until now becomes
// permanent.
void plog_reach_lead(struct partition_log *log);

#endif
