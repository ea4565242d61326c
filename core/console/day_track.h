// SPDX-License-Identifier: Apache-2.0
// One figure for each minute of a day, in at most two bytes a minute. A figure that stays the same takes four
// bytes in all.
//
// A track is a list of 16-bit words, the oldest first, in memory and between brokers:
//
//   0x7fff     an unknown figure
//   0 and up   a figure rounded to three digits: those, plus 1,000 for each zero that follows them
//   -n         n more minutes of the figure before it
#ifndef KRAFT_CONSOLE_DAY_TRACK_H
#define KRAFT_CONSOLE_DAY_TRACK_H

#include <stdint.h>

#define DAY_MINUTES 1440

struct arena;

// Start with zeros.
struct day_track {
    int16_t *words;
    uint16_t count, capacity; // of words
    uint16_t minutes;
};

void day_track_add(struct day_track *t, int64_t figure); // negative: unknown. Drops what is over a day old
void day_track_fini(struct day_track *t);
// A copy of the words, with one more minute.
int16_t *day_track_export(const struct day_track *t, int64_t newest, struct arena *arena, int32_t *count);
// Takes any words. The newest minute goes last, and those before the track's start get `before`.
void day_track_unpack(const int16_t *words, int32_t count, int64_t before, int64_t out[DAY_MINUTES]);

#endif
