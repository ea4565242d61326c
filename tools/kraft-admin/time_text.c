// SPDX-License-Identifier: Apache-2.0
// Parses points in time and durations.
#include "tools/kraft-admin/time_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DURATION_SECONDS_MAX 1e12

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

bool time_text_duration(const char *text, int64_t *ms)
{
    static const char units[] = "DHMS";
    static const double unit_seconds[] = {86400, 3600, 60, 1};
    bool days_only = toupper((unsigned char)*text) == 'P'; // before the T, an M would mean months
    const char *at = text + days_only;
    double seconds = 0;
    do {
        if (days_only && toupper((unsigned char)*at) == 'T') {
            days_only = false;
            at++;
        }
        char *end;
        double count = strtod(at, &end);
        const char *unit = *end ? strchr(units, toupper((unsigned char)*end)) : NULL;
        if (!isdigit((unsigned char)*at) || !unit || (days_only && *unit != 'D'))
            return false;
        seconds += count * unit_seconds[unit - units];
        at = end + 1;
    } while (*at);
    if (seconds > DURATION_SECONDS_MAX)
        return false;
    *ms = (int64_t)(seconds * 1000);
    return true;
}
