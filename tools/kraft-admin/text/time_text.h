// SPDX-License-Identifier: Apache-2.0
// Points in time as people type them.
#ifndef KRAFT_TOOLS_ADMIN_TIME_TEXT_H
#define KRAFT_TOOLS_ADMIN_TIME_TEXT_H

#include <stdbool.h>
#include <stdint.h>

// ISO 8601 from 1970 on, YYYY-MM-DD[Thh:mm[:ss[.fff]][Z|+hh[:mm]]], in UTC unless it names a zone.
bool time_text_datetime(const char *text, int64_t *epoch_ms);

// A date as above, a duration before `now_ms`, "now", or "@" and a count since 1970. Its size shows
// whether that is in seconds, milliseconds, microseconds or nanoseconds.
bool time_text_moment(const char *text, int64_t now_ms, int64_t *epoch_ms);
#define TIME_TEXT_EXAMPLES "an age such as 2h or 7d, 2025-03-31T14:00+02:00, @SECONDS, @MILLISECONDS or now"

// True for the seconds of any date from 1973 on, which as milliseconds would lie before that.
bool time_text_looks_like_seconds(int64_t number);

#endif
