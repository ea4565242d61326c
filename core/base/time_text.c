// SPDX-License-Identifier: Apache-2.0
// Parses points in time.
#include "core/base/time_text.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "core/base/quantity.h"

#define DAYS_BEFORE_1970 719162 // since 0001-01-01

bool time_of_date(int64_t year, int64_t month, int64_t day, time_ns *out)
{
    if (year < 1 || year > 9999 || month < 1 || month > 12)
        return false;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    const int lengths[] = {31, is_leap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    if (day < 1 || day > lengths[month - 1])
        return false;
    int64_t years = year - 1;
    int64_t days = 365 * years + years / 4 - years / 100 + years / 400 + day - 1;
    for (int64_t earlier = 0; earlier < month - 1; earlier++)
        days += lengths[earlier];
    *out = (days - DAYS_BEFORE_1970) * DAY_NS;
    return true;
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
