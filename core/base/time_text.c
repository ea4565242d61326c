// SPDX-License-Identifier: Apache-2.0
// Reads and prints points in time.
#include "core/base/time_text.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/quantity.h"

bool time_of_date(int64_t year, int64_t month, int64_t day, time_ns *out)
{
    if (year < 1 || year > 9999 || month < 1 || month > 12 || day < 1 || day > 31)
        return false;
    struct tm parts = {.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
    *out = timegm(&parts) * SECOND_NS;
    return parts.tm_mday == day; // timegm moves 31 April into May
}

struct calendar_date calendar_date_of(int64_t days_since_1970)
{
    struct tm parts = {0};
    (void)gmtime_r(&(time_t){days_since_1970 * 86400}, &parts);
    return (struct calendar_date){parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday};
}

struct time_text time_text_utc(int64_t epoch_ms, enum time_precision precision)
{
    struct time_text out = {""};
    struct tm parts = {0};
    (void)gmtime_r(&(time_t){epoch_ms / 1000 - (epoch_ms % 1000 < 0)}, &parts);
    size_t len = strftime(out.text, sizeof out.text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    if (precision == TO_THE_MILLISECOND && len > 0)
        (void)snprintf(out.text + len - 1, sizeof out.text - len + 1, ".%03dZ",
                       (int)((epoch_ms % 1000 + 1000) % 1000));
    return out;
}

static bool take(struct slice *in, char wanted)
{
    if (in->len == 0 || *in->data != (uint8_t)wanted)
        return false;
    *in = slice_of(in->data + 1, in->len - 1);
    return true;
}

static void skip_spaces(struct slice *in)
{
    while (take(in, ' '))
        continue;
}

static bool take_digits(struct slice *in, int fewest, int most, int64_t *out)
{
    int count = 0;
    for (*out = 0; count < most && in->len > 0 && isdigit(*in->data); count++) {
        *out = 10 * *out + (*in->data - '0');
        *in = slice_of(in->data + 1, in->len - 1);
    }
    return count >= fewest;
}

static bool take_date(struct slice *in, time_ns *out)
{
    int64_t year, month, day;
    skip_spaces(in);
    return take_digits(in, 4, 4, &year) && take(in, '-') && take_digits(in, 1, 2, &month) && take(in, '-') &&
           take_digits(in, 1, 2, &day) && time_of_date(year, month, day, out);
}

static bool take_time_of_day(struct slice *in, time_ns *out)
{
    int64_t hours, minutes, seconds = 0, digit;
    skip_spaces(in);
    if (!take_digits(in, 1, 2, &hours) || !take(in, ':') || !take_digits(in, 1, 2, &minutes))
        return false;
    if (take(in, ':') && !take_digits(in, 1, 2, &seconds))
        return false;
    *out = (3600 * hours + 60 * minutes + seconds) * SECOND_NS;
    if (take(in, '.') || take(in, ','))
        for (int64_t unit = 100000000; take_digits(in, 1, 1, &digit); unit /= 10)
            *out += (time_ns)digit * unit;
    return hours < 24 && minutes < 60 && seconds <= 60; // a leap second
}

// *out is how far the zone is ahead of UTC.
static bool take_zone(struct slice *in, time_ns *out)
{
    int64_t hours, minutes = 0;
    skip_spaces(in);
    if (take(in, 'Z'))
        return true;
    bool behind = take(in, '-');
    if ((!behind && !take(in, '+')) || !take_digits(in, 2, 2, &hours))
        return false;
    if ((take(in, ':') || in->len > 0) && !take_digits(in, 2, 2, &minutes))
        return false;
    *out = (3600 * hours + 60 * minutes) * (behind ? -SECOND_NS : SECOND_NS);
    return hours <= 24 && minutes < 60;
}

bool time_text_iso(struct slice text, time_ns *out)
{
    time_ns date, time_of_day = 0, zone = 0;
    if (!take_date(&text, &date))
        return false;
    if ((take(&text, 'T') || take(&text, ' ')) && !take_time_of_day(&text, &time_of_day))
        return false;
    if (text.len > 0 && !take_zone(&text, &zone))
        return false;
    *out = date + time_of_day - zone;
    return text.len == 0;
}

bool time_text_of_day(struct slice text, time_ns *out)
{
    return take_time_of_day(&text, out) && text.len == 0;
}

bool time_text_looks_like_seconds(int64_t number)
{
    return number >= INT64_C(100000000) && number < INT64_C(100000000000);
}

// Microseconds and nanoseconds would lie after the year 30000 as milliseconds.
static bool read_epoch(const char *text, time_ns *out)
{
    char *end;
    errno = 0;
    int64_t count = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end || count < 0)
        return false;
    if (time_text_looks_like_seconds(count))
        *out = count * SECOND_NS;
    else if (time_text_looks_like_seconds(count / 1000000000))
        *out = count;
    else if (count >= INT64_C(1000000000000000))
        *out = (time_ns)count * 1000;
    else
        *out = count * MILLISECOND_NS;
    return true;
}

bool time_text_instant(const char *text, int64_t now_ms, time_ns *out)
{
    int64_t age_ms = 0;
    if (*text == '@')
        return read_epoch(text + 1, out);
    if (strcmp(text, "now") != 0 && !quantity_duration(text + (*text == '-'), &age_ms))
        return time_text_iso(slice_str(text), out);
    *out = now_ms > age_ms ? (now_ms - age_ms) * MILLISECOND_NS : 0;
    return true;
}

static bool to_timestamp(time_ns instant, int64_t *epoch_ms)
{
    *epoch_ms = (int64_t)(instant / MILLISECOND_NS);
    return instant >= 0;
}

bool time_text_datetime(const char *text, int64_t *epoch_ms)
{
    time_ns instant;
    return time_text_iso(slice_str(text), &instant) && to_timestamp(instant, epoch_ms);
}

bool time_text_moment(const char *text, int64_t now_ms, int64_t *epoch_ms)
{
    time_ns instant;
    return time_text_instant(text, now_ms, &instant) && to_timestamp(instant, epoch_ms);
}
