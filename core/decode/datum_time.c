// SPDX-License-Identifier: Apache-2.0
// Writes dates and times from their counts.
#include "core/decode/datum_time.h"

#include "core/base/time_text.h"

#define DAY_SECONDS 86400
#define FIRST_DAY (-719162) // 0001-01-01, in days since 1970
#define LAST_DAY 2932896    // 9999-12-31

static char *put_digits(char *at, int64_t value, int count, char after)
{
    for (int i = count - 1; i >= 0; i--, value /= 10)
        at[i] = (char)('0' + value % 10);
    at[count] = after;
    return at + count + 1;
}

static char *put_date(char *at, struct calendar_date date)
{
    at = put_digits(at, date.year, 4, '-');
    at = put_digits(at, date.month, 2, '-');
    return put_digits(at, date.day, 2, 'T');
}

void datum_spell_time(struct tree_builder *b, struct datum *d, bool names_utc)
{
    if (d->kind != DATUM_INTEGER || d->meaning < MEANS_INSTANT || d->meaning == MEANS_DURATION)
        return;
    int64_t value = d->integer, per_second = 1;
    for (int digit = 0; digit < d->scale; digit++)
        per_second *= 10;
    int64_t per_day = d->meaning == MEANS_DATE ? 1 : DAY_SECONDS * per_second;
    int64_t days = value / per_day - (value % per_day < 0);
    int64_t rest = (value % per_day + per_day) % per_day, seconds = rest / per_second;
    if (days < FIRST_DAY || days > LAST_DAY || (d->meaning == MEANS_TIME_OF_DAY && days != 0))
        return;
    char text[32], *at = d->meaning == MEANS_TIME_OF_DAY ? text : put_date(text, calendar_date_of(days));
    if (d->meaning != MEANS_DATE) {
        at = put_digits(at, seconds / 3600, 2, ':');
        at = put_digits(at, seconds / 60 % 60, 2, ':');
        at = put_digits(at, seconds % 60, 2, '.');
        at = put_digits(at, rest % per_second, d->scale, 'Z');
    }
    size_t len = (size_t)(at - text) - !names_utc;
    datum_set_text(d, DATUM_STRING, tree_copy(b, slice_of(text, len)));
}
