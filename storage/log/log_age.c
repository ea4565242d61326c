// SPDX-License-Identifier: Apache-2.0
// Chooses between a segment's record times and the broker's own clock.
#include "storage/log/log_age.h"

#include "storage/log/log_impl.h"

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
