// SPDX-License-Identifier: Apache-2.0
// Chooses between a segment's record times and the broker's own clock.
#include "storage/log/log_age.h"

#include "storage/log/log_impl.h"

#define CLOCK_STEP_MS_MAX 86400000
#define TOLD_AGE_MS_MIN 3600000

time_ms plog__age_from(struct partition_log *log, unsigned i, time_ms latest, time_ms if_active,
                       struct mutex *lock)
{
    time_ms newest = plog__segment_time_unlocking(log, i, lock);
    const struct log_loaded *l = log->loaded;
    if (newest < 0)
        return l->segments[i]->created;
    if (newest <= latest)
        return newest;
    return i + 1 < l->count ? l->segments[i + 1]->created : if_active;
}

// A repair or a roll touches a file long after its last record, but no segment is younger than the next. A
// time from the future is that of a clock which has been set right since.
time_ms plog__written_at(const struct partition_log *log, unsigned i, time_ms now)
{
    const struct log_loaded *l = log->loaded;
    time_ms written = l->segments[i]->written;
    if (i + 1 < l->count && l->segments[i + 1]->written < written)
        written = l->segments[i + 1]->written;
    return written - now <= CLOCK_STEP_MS_MAX ? written : 0;
}

int64_t plog_age_to_tell(const struct partition_log *log, log_offset offset, time_ms now)
{
    if (!log->loaded || log->loaded->count == 0 || offset < log->loaded->segments[0]->base)
        return 0;
    time_ms written = plog__written_at(log, plog__segment_index(log, offset), now);
    return written > 0 && now - written >= TOLD_AGE_MS_MIN ? now - written : 0;
}

void plog_inherit_age(struct partition_log *log, int64_t age_ms)
{
    if (log->loaded)
        log->loaded->age_told_ms = age_ms;
}
