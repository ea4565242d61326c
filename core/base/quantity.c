// SPDX-License-Identifier: Apache-2.0
// Parses durations and sizes that are written with units.
#include "core/base/quantity.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define QUANTITY_MAX 1e15 // a double holds every whole number up to here
#define DAY_MS 86400000.0

// Returns the milliseconds of the longest unit that the text begins with and moves past it, or returns 0.
static double take_time_unit(const char **at)
{
    static const struct {
        const char *names; // separated by spaces
        double ms;
    } units[] = {{"ms msec msecs millis millisecond milliseconds", 1},
                 {"s sec secs second seconds", 1000},
                 {"m min mins minute minutes", 60000},
                 {"h hr hrs hour hours", 3600000},
                 {"d day days", DAY_MS},
                 {"w week weeks", 7 * DAY_MS}};
    size_t longest = 0;
    double ms = 0;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        for (const char *name = units[i].names; *name; name += strspn(name, " ")) {
            size_t len = strcspn(name, " ");
            if (len > longest && strncasecmp(*at, name, len) == 0) {
                longest = len;
                ms = units[i].ms;
            }
            name += len;
        }
    *at += longest;
    return ms;
}

// Reads a decimal number and moves past it and the spaces after it. Negative if there is none.
static double take_number(const char **at)
{
    char *end;
    double value = strtod(*at, &end);
    bool decimal = isdigit((unsigned char)**at) && strncasecmp(*at, "0x", 2) != 0;
    *at = end + strspn(end, " ");
    return decimal ? value : -1;
}

// Rounds down, except for the error of a binary fraction: 1.005 * 1000 is slightly below 1005.
static bool to_whole(double value, int64_t *out)
{
    if (value > QUANTITY_MAX || (value > 0 && value < 1))
        return false;
    *out = (int64_t)(value + 0.001);
    return true;
}

bool quantity_duration_any_case(const char *text, int64_t *ms)
{
    bool days_only = toupper((unsigned char)*text) == 'P'; // before the T, an M would mean months
    const char *at = text + days_only;
    double sum = 0;
    do {
        if (days_only && toupper((unsigned char)*at) == 'T') {
            days_only = false;
            at++;
        }
        double count = take_number(&at), unit = take_time_unit(&at);
        if (count < 0 || unit < (days_only ? DAY_MS : 1))
            return false;
        sum += count * unit;
        at += strspn(at, " ");
    } while (*at);
    return to_whole(sum, ms);
}

bool quantity_duration(const char *text, int64_t *ms)
{
    for (const char *m = text; toupper((unsigned char)*text) != 'P' && (m = strchr(m, 'M')); m++)
        if (!isalpha((unsigned char)m[1]))
            return false;
    return quantity_duration_any_case(text, ms);
}

bool quantity_bytes(const char *text, const char *suffix, int64_t *bytes)
{
    static const char prefixes[] = "KMGT";
    double value = take_number(&text);
    const char *prefix = *text ? strchr(prefixes, toupper((unsigned char)*text)) : NULL;
    bool lower_case = prefix && islower((unsigned char)*text); // "Mb" would be megabits
    if (prefix) {
        bool binary = text[1] == 'i';
        for (const char *p = prefixes; p <= prefix; p++)
            value *= binary ? 1024 : 1000;
        text += 1 + binary;
    }
    if (strncasecmp(text, "byte", 4) == 0)
        text += 4 + (tolower((unsigned char)text[4]) == 's');
    else if (*text == 'B' || (lower_case && *text == 'b'))
        text++;
    return value >= 0 && (!*text || strcmp(text, suffix) == 0) && to_whole(value, bytes);
}
