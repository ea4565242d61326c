// SPDX-License-Identifier: Apache-2.0
// Finds the period of a schedule, and the pause that it may be making now.
//
// A *gap* is the time between two backups. A timer repeats its gaps, and a person does not. A *pause* is a
// longer gap that belongs to the schedule, such as a night or a weekend. It is expected where the schedule
// made it a week before. So hourly backups on weekdays may rest until Monday, and are still missed within
// hours on a Tuesday.
#include "core/controller/backup/rhythm.h"

#include <stdlib.h>

#define MINUTE_MS ((time_ms)60 * 1000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define WEEK_MS (7 * DAY_MS)
#define FIRST_SATURDAY_MS (2 * DAY_MS) // of 1970

#define GAPS_MIN 3                 // that must be alike
#define GAPS_MAX 32                // that are compared
#define JITTER_MS (12 * MINUTE_MS) // the package's timer alone varies a gap by 10 minutes
#define SHIFT_MS (75 * MINUTE_MS)  // of a run against the week before: summer time, and jitter
#define GRACE_MS_MAX (4 * DAY_MS)  // a monthly backup is not given another month

static time_ms longer(time_ms a, time_ms b)
{
    return a > b ? a : b;
}

// ---- the period

// A timer keeps the time of day however seldom it runs. Only months differ in their lengths.
static time_ms tolerance_of(time_ms gap)
{
    if (gap > 4 * WEEK_MS - SHIFT_MS)
        return DAY_MS + SHIFT_MS;
    return gap / 20 > SHIFT_MS ? SHIFT_MS : longer(JITTER_MS, gap / 20);
}

// A third of the gaps may be odd, as after a failed run or a backup by hand. Among many gaps a few are alike
// by chance, so the number that must be alike grows with them.
static bool are_regular(const time_ms *gaps, size_t count)
{
    size_t recurring = 0;
    for (size_t i = 0; i < count; i++) {
        size_t alike = 0;
        for (size_t k = 0; k < count; k++)
            alike += llabs(gaps[k] - gaps[i]) <= tolerance_of(gaps[i]);
        recurring += alike >= GAPS_MIN && alike >= count / 4;
    }
    return 3 * recurring >= 2 * count;
}

static int compare_gaps(const void *left, const void *right)
{
    time_ms a = *(const time_ms *)left, b = *(const time_ms *)right;
    return (a > b) - (a < b);
}

// The fewest gaps that are regular decide, so that a changed schedule is soon learned.
static time_ms period_of(const time_ms *times, size_t count)
{
    time_ms gaps[GAPS_MAX];
    for (size_t n = 1; n < count && n <= GAPS_MAX; n++) {
        gaps[n - 1] = times[n - 1] - times[n];
        if (are_regular(gaps, n)) {
            qsort(gaps, n, sizeof *gaps, compare_gaps);
            return gaps[n / 2];
        }
    }
    return 0;
}

// ---- pauses

// When the next backup comes if things go as they did `lag` earlier.
static time_ms repeat_after(const time_ms *times, size_t count, time_ms lag, time_ms margin)
{
    size_t next = 0;
    while (next + 1 < count && times[next + 1] > times[0] - lag + margin)
        next++;
    return times[next] + lag;
}

static time_ms since_saturday(time_ms time)
{
    return (time + WEEK_MS - FIRST_SATURDAY_MS) % WEEK_MS;
}

// The schedule's time zone is not known. From noon to noon in UTC, it is the weekend nearly everywhere.
static bool has_run_on_a_weekend(const time_ms *times, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (since_saturday(times[i] - DAY_MS / 2) < DAY_MS)
            return true;
    return false;
}

// Before a schedule has run for a week, nothing shows its pauses. So it may repeat those of the day before,
// and leave out the first weekend. The weekend of some zone lasts from Friday noon to Monday noon in UTC.
static time_ms next_in_first_week(const time_ms *times, size_t count, time_ms period, time_ms margin)
{
    time_ms next = longer(times[0] + period, repeat_after(times, count, DAY_MS, margin));
    bool may_be_weekend = since_saturday(next + DAY_MS / 2) < 3 * DAY_MS;
    if (!may_be_weekend || has_run_on_a_weekend(times, count))
        return next;
    return longer(next + 2 * DAY_MS, times[0] + 3 * DAY_MS);
}

static time_ms next_of(const time_ms *times, size_t count, time_ms period)
{
    time_ms margin = longer(SHIFT_MS, period / 2);
    size_t own = 1; // what lies before a gap of over a week is not of this schedule
    while (own < count && times[own - 1] - times[own] <= WEEK_MS)
        own++;
    if (period > WEEK_MS / 2)
        return times[0] + period;
    if (times[own - 1] > times[0] - WEEK_MS + margin)
        return next_in_first_week(times, own, period, margin);
    return longer(times[0] + period, repeat_after(times, own, WEEK_MS, margin));
}

// One run may fail, since the next one may mend that without a person.
struct rhythm rhythm_of(const time_ms *times, size_t count)
{
    time_ms apart[RHYTHM_TIMES_MAX];
    size_t kept = 0;
    for (size_t i = 0; i < count && kept < RHYTHM_TIMES_MAX; i++)
        if (kept == 0 || apart[kept - 1] - times[i] >= RHYTHM_GAP_MS_MIN)
            apart[kept++] = times[i];
    time_ms period = period_of(apart, kept);
    if (period == 0)
        return (struct rhythm){0};
    time_ms grace = period < GRACE_MS_MAX ? period : GRACE_MS_MAX;
    return (struct rhythm){period, next_of(apart, kept, period) + grace + longer(HOUR_MS / 2, period / 20)};
}
