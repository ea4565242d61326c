// SPDX-License-Identifier: Apache-2.0
// Prints and parses sizes and durations.
#include "tools/kraft-admin/text/units.h"

#include <stdio.h>
#include <time.h>

#include "core/base/quantity.h"

struct units_text units_duration(int64_t ms)
{
    struct units_text out;
    long long seconds = ms / 1000;
    if (seconds < 60)
        (void)snprintf(out.text, sizeof out.text, "%llds", seconds);
    else if (seconds < 3600)
        (void)snprintf(out.text, sizeof out.text, "%lldm%02llds", seconds / 60, seconds % 60);
    else
        (void)snprintf(out.text, sizeof out.text, "%lldh%02lldm", seconds / 3600, seconds / 60 % 60);
    return out;
}

bool units_parse_rate(const char *text, int64_t *bytes_per_second)
{
    return quantity_bytes(text, "/s", bytes_per_second);
}

void sleep_ms(int ms)
{
    nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000L}, NULL);
}
