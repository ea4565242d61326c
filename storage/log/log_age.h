// SPDX-License-Identifier: Apache-2.0
// The time from which a segment's age is counted, although a producer's clock may be far ahead or behind.
#ifndef KRAFT_STORAGE_LOG_AGE_H
#define KRAFT_STORAGE_LOG_AGE_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

// retention.ms believes a record time that is up to this far ahead, because it deletes the last copy. Rules
// that lose nothing by acting early believe no time in the future.
#define RETENTION_AHEAD_MS_MAX (366LL * 86400000)

// The newest record time of segment `i`, or when it was begun if it has none. If that is after `latest`: when
// the segment was closed, or `if_active`. `lock` (may be NULL) is released to read a time index.
time_ms plog__age_from(struct partition_log *log, unsigned i, time_ms latest, time_ms if_active,
                       struct mutex *lock);

// When the last record of segment `i` reached the partition; 0 if that is not known.
time_ms plog__written_at(const struct partition_log *log, unsigned i, time_ms now);

// The default retention also counts from when a segment was written. A new replica writes a week's segments
// in an hour, and as the leader it would then delete nothing for a week. So a copy takes the age of its
// original.
//
// The age to tell for the records at `offset`; 0 if they are young enough to go without.
int64_t plog_age_to_tell(const struct partition_log *log, log_offset offset, time_ms now);
void plog_inherit_age(struct partition_log *log, int64_t age_ms); // for the next plog_append_copied

#endif
