// SPDX-License-Identifier: Apache-2.0
// Packs and unpacks a day of one figure.
#include "core/console/day_track.h"

#include <string.h>

#include "core/base/arena.h"
#include "core/base/mem.h"

#define WORD_UNKNOWN INT16_MAX
#define STEPS 1000 // for each power of ten

static int16_t word_of(int64_t figure)
{
    if (figure < 0)
        return WORD_UNKNOWN;
    int64_t zeros = 0;
    for (; figure >= STEPS; zeros++)
        figure = figure / 10 + (figure / 10 < STEPS && figure % 10 >= 5);
    return (int16_t)(zeros * STEPS + figure);
}

static int64_t figure_of(int16_t word)
{
    if (word == WORD_UNKNOWN)
        return -1;
    int64_t figure = word % STEPS;
    for (int zeros = word / STEPS; zeros > 0; zeros--)
        figure = figure > INT64_MAX / 10 ? INT64_MAX : figure * 10;
    return figure;
}

static void drop_oldest(struct day_track *t)
{
    size_t at = t->words[1] < 0;
    t->minutes--;
    if (at == 1 && ++t->words[1] < 0)
        return;
    t->count--;
    memmove(t->words + at, t->words + at + 1, (t->count - at) * sizeof *t->words);
}

static void append(struct day_track *t, int16_t word)
{
    if (t->count == t->capacity) {
        t->capacity = (uint16_t)(2 * t->count + 4 < DAY_MINUTES ? 2 * t->count + 4 : DAY_MINUTES);
        t->words = mem_realloc(t->words, t->capacity * sizeof *t->words);
    }
    t->words[t->count++] = word;
}

void day_track_add(struct day_track *t, int64_t figure)
{
    int16_t word = word_of(figure);
    if (t->minutes == DAY_MINUTES)
        drop_oldest(t);
    t->minutes++;
    if (t->count > 1 && t->words[t->count - 1] < 0 && t->words[t->count - 2] == word)
        t->words[t->count - 1]--;
    else if (t->count > 0 && t->words[t->count - 1] == word)
        append(t, -1);
    else
        append(t, word);
}

void day_track_fini(struct day_track *t)
{
    mem_free(t->words);
}

int16_t *day_track_export(const struct day_track *t, int64_t newest, struct arena *arena, int32_t *count)
{
    *count = t->count + 1;
    int16_t *words = arena_alloc(arena, (size_t)*count * sizeof *words);
    if (t->count > 0)
        memcpy(words, t->words, t->count * sizeof *words);
    words[t->count] = word_of(newest);
    return words;
}

void day_track_unpack(const int16_t *words, int32_t count, int64_t before, int64_t out[DAY_MINUTES])
{
    int left = DAY_MINUTES;
    for (int32_t i = count - 1; i >= 0 && left > 0; i--) {
        int minutes = i + 1 < count && words[i + 1] < 0 ? 1 - words[i + 1] : 1;
        for (; words[i] >= 0 && minutes > 0 && left > 0; minutes--)
            out[--left] = figure_of(words[i]);
    }
    while (left > 0)
        out[--left] = before;
}
