// SPDX-License-Identifier: Apache-2.0
// Infers from the times of backups whether a schedule makes them, and when the next one is overdue.
#ifndef KRAFT_CONTROLLER_BACKUP_RHYTHM_H
#define KRAFT_CONTROLLER_BACKUP_RHYTHM_H

#include "core/base/types.h"

// Backups that are closer together count as one. So a few tries by hand are no schedule, and a frequent
// schedule needs no more room than an hourly one. This is no multiple of a usual period.
#define RHYTHM_GAP_MS_MIN ((time_ms)52 * 60 * 1000)
#define RHYTHM_TIMES_MAX 512 // that are looked at; they reach back over two weeks

struct rhythm {
    time_ms period_ms;  // the usual gap; 0: the backups are not regular
    time_ms overdue_at; // if they are
};

struct rhythm rhythm_of(const time_ms *times, size_t count); // the newest first

#endif
