// SPDX-License-Identifier: Apache-2.0
// Text and JSON responses.
#ifndef KRAFT_MONITOR_REPLY_H
#define KRAFT_MONITOR_REPLY_H

#include <jansson.h>

#include "core/base/http_call.h"

void reply_text(struct http_call *call, unsigned status, const char *text); // appends `text` to the body
void reply_json(struct http_call *call, unsigned status, json_t *value);    // takes the reference
// {"error": code, "message": text}. The code is for programs and the text for people.
void reply_error(struct http_call *call, unsigned status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
json_t *reply_string(struct slice text); // null unless it is UTF-8
json_t *reply_number(int64_t number);    // null if negative

// Reads a query parameter from 0 to `max`; leaves *out alone if it is absent. False: the call was refused.
bool reply_read_number(struct http_call *call, const char *name, int64_t max, int64_t *out);

static inline const char *plural(int64_t count, const char *one, const char *many)
{
    return count == 1 ? one : many;
}

#endif
