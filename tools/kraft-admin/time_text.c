// SPDX-License-Identifier: Apache-2.0
// Parses points in time.
#include "tools/kraft-admin/time_text.h"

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

bool time_text_moment(const char *text, int64_t now_ms, int64_t *epoch_ms)
{
    int64_t age_ms = 0;
    if (*text == '@')
        return config_read_long(slice_str(text + 1), epoch_ms) && *epoch_ms >= 0;
    if (strcmp(text, "now") != 0 && !quantity_duration(text + (*text == '-'), &age_ms))
        return time_text_datetime(text, epoch_ms);
    *epoch_ms = now_ms > age_ms ? now_ms - age_ms : 0;
    return true;
}
