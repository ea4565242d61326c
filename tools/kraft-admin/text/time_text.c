// SPDX-License-Identifier: Apache-2.0
// Parses points in time.
#include "tools/kraft-admin/text/time_text.h"

#include <ctype.h>
#include <time.h>

#include "core/config/check.h"
#include "tools/cli/quantity.h"

bool time_text_datetime(const char *text, int64_t *epoch_ms)
{
    struct tm tm = {0}, zone = {0};
    int64_t ms = 0;
    const char *at = strptime(text, "%Y-%m-%d", &tm);
    if (at && (*at == 'T' || *at == ' '))
        at = strptime(at + 1, "%H:%M", &tm);
    if (at && *at == ':')
        at = strptime(at + 1, "%S", &tm);
    if (at && *at == '.')
        for (int64_t unit = 100; isdigit((unsigned char)*++at); unit /= 10)
            ms += (*at - '0') * unit;
    if (at && *at)
        at = strptime(at, "%z", &zone);
    if (!at || *at)
        return false;
    int day = tm.tm_mday;
    *epoch_ms = ((int64_t)timegm(&tm) - zone.tm_gmtoff) * 1000 + ms;
    return tm.tm_mday == day && *epoch_ms >= 0; // timegm turns February 30 into March
}

bool time_text_looks_like_seconds(int64_t number)
{
    return number >= INT64_C(100000000) && number < INT64_C(100000000000);
}

// Microseconds and nanoseconds would lie after the year 30000 as milliseconds.
static bool read_epoch(const char *text, int64_t *epoch_ms)
{
    if (!config_read_long(slice_str(text), epoch_ms) || *epoch_ms < 0)
        return false;
    if (time_text_looks_like_seconds(*epoch_ms))
        *epoch_ms *= 1000;
    else if (time_text_looks_like_seconds(*epoch_ms / 1000000000))
        *epoch_ms /= 1000000;
    else if (*epoch_ms >= INT64_C(1000000000000000) && time_text_looks_like_seconds(*epoch_ms / 1000000))
        *epoch_ms /= 1000;
    return true;
}

bool time_text_moment(const char *text, int64_t now_ms, int64_t *epoch_ms)
{
    int64_t age_ms = 0;
    if (*text == '@')
        return read_epoch(text + 1, epoch_ms);
    if (strcmp(text, "now") != 0 && !quantity_duration(text + (*text == '-'), &age_ms))
        return time_text_datetime(text, epoch_ms);
    *epoch_ms = now_ms > age_ms ? now_ms - age_ms : 0;
    return true;
}
