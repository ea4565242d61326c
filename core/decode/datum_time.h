// SPDX-License-Identifier: Apache-2.0
// Counts of days and seconds as dates and times in ISO 8601.
#ifndef KRAFT_DECODE_DATUM_TIME_H
#define KRAFT_DECODE_DATUM_TIME_H

#include "core/decode/datum.h"

// Turns an integer that means a date, a time of day or an instant into text. Any other node stays as it is,
// and so does a number that is no such time.
void datum_spell_time(struct tree_builder *b, struct datum *d, bool names_utc);

#endif
