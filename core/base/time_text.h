// SPDX-License-Identifier: Apache-2.0
// Points in time as people type and read them.
#ifndef KRAFT_BASE_TIME_TEXT_H
#define KRAFT_BASE_TIME_TEXT_H

#include "core/base/slice.h"

__extension__ typedef __int128 time_ns; // 64 bits would end in the year 2262
#define MILLISECOND_NS ((time_ns)1000000)
#define SECOND_NS (1000 * MILLISECOND_NS)
#define DAY_NS (86400 * SECOND_NS)

struct calendar_date {
    int64_t year, month, day;
};
struct calendar_date calendar_date_of(int64_t days_since_1970); // from the year 1 on

enum time_precision { TO_THE_SECOND, TO_THE_MILLISECOND };
struct time_text {
    char text[32];
};
struct time_text time_text_utc(int64_t epoch_ms, enum time_precision precision); // 2025-03-31T12:00:00[.000]Z

// Each of the following returns false if its input is no such time. Dates count from 1970.

bool time_of_date(int64_t year, int64_t month, int64_t day, time_ns *out); // its start in UTC
// ISO 8601, YYYY-MM-DD[Thh:mm[:ss[.fff]][Z|+hh[:mm]]], in UTC unless it names a zone.
bool time_text_iso(struct slice text, time_ns *out);
bool time_text_of_day(struct slice text, time_ns *out); // hh:mm[:ss[.fff]]
// A date as above, a duration before `now_ms`, "now", or "@" and a count since 1970. Its size shows
// whether that is in seconds, milliseconds, microseconds or nanoseconds.
bool time_text_instant(const char *text, int64_t now_ms, time_ns *out);
#define TIME_TEXT_EXAMPLES "an age such as 2h or 7d, 2025-03-31T14:00+02:00, @SECONDS, @MILLISECONDS or now"

// As time_text_iso and time_text_instant, for Kafka's timestamps, which begin with 1970.
bool time_text_datetime(const char *text, int64_t *epoch_ms);
bool time_text_moment(const char *text, int64_t now_ms, int64_t *epoch_ms);

// True for the seconds of any date from 1973 on, which as milliseconds would lie before that.
bool time_text_looks_like_seconds(int64_t number);

#endif
