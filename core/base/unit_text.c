// SPDX-License-Identifier: Apache-2.0
// Prints counts, sizes and periods with a unit.
#include "core/base/unit_text.h"

#include <stdio.h>

struct units_phrase units_count(int64_t count, const char *noun)
{
    struct units_phrase out;
    (void)snprintf(out.text, sizeof out.text, "%lld %s%s", (long long)count, noun, count == 1 ? "" : "s");
    return out;
}

struct units_text units_bytes(int64_t bytes)
{
    static const char *const names[] = {"B", "kB", "MB", "GB", "TB", "PB"};
    struct units_text out = {"-"};
    double value = (double)bytes;
    size_t unit = 0;
    for (; value >= 1000 && unit + 1 < sizeof names / sizeof *names; unit++)
        value /= 1000;
    if (bytes >= 0)
        (void)snprintf(out.text, sizeof out.text, "%.*f %s", unit > 0, value, names[unit]);
    return out;
}

struct units_text units_period(int64_t ms)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}};
    struct units_text out;
    size_t i = 0;
    while (i + 1 < sizeof units / sizeof *units && ms < units[i].ms)
        i++;
    // A retention of 25 h must not read "1.0 d".
    if (i == 0 && ms % (units[0].ms / 10) != 0 && ms % units[1].ms == 0)
        i++;
    (void)snprintf(out.text, sizeof out.text, "%.*f %s", ms % units[i].ms != 0,
                   (double)ms / (double)units[i].ms, units[i].name);
    return out;
}
