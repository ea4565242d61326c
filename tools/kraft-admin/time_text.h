// SPDX-License-Identifier: Apache-2.0
// Points in time as people type them.
#ifndef KRAFT_TOOLS_ADMIN_TIME_TEXT_H
#define KRAFT_TOOLS_ADMIN_TIME_TEXT_H

#include <stdbool.h>
#include <stdint.h>

// ISO 8601 from 1970 on, YYYY-MM-DD[Thh:mm[:ss[.fff]][Z|+hh[:mm]]], in UTC unless it names a zone.
bool time_text_datetime(const char *text, int64_t *epoch_ms);

#endif
