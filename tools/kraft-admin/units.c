// SPDX-License-Identifier: Apache-2.0
// Prints and parses sizes and durations.
#include "tools/kraft-admin/units.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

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
    static const char prefixes[] = "KMG";
    char *rest;
    double value = strtod(text, &rest);
    const char *prefix = *rest ? strchr(prefixes, toupper((unsigned char)*rest)) : NULL;
    if (prefix) {
        bool binary = rest[1] == 'i';
        for (const char *p = prefixes; p <= prefix; p++)
            value *= binary ? 1024 : 1000;
        rest += 1 + binary;
    }
    rest += *rest == 'B';
    if (!isdigit((unsigned char)*text) || (*rest && strcmp(rest, "/s") != 0) || value > 1e15 ||
        (value > 0 && value < 1))
        return false;
    *bytes_per_second = (int64_t)value;
    return true;
}

void sleep_ms(int ms)
{
    nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000L}, NULL);
}
