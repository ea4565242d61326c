// SPDX-License-Identifier: Apache-2.0
// A point in time in a command's JSON result.
#ifndef KRAFT_TOOLS_ADMIN_TIME_JSON_H
#define KRAFT_TOOLS_ADMIN_TIME_JSON_H

#include <jansson.h>

#include "core/base/time_text.h"

// ISO 8601 in UTC, or null if the time is not known.
static inline json_t *time_json(int64_t epoch_ms)
{
    return epoch_ms > 0 ? json_string(time_text_utc(epoch_ms, TO_THE_SECOND).text) : json_null();
}

#endif
