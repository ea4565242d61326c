// SPDX-License-Identifier: Apache-2.0
// Measures the advance of an offset, and compares a reader's with a writer's.
#include "core/base/progress.h"

#include <stddef.h>

#define HOUR_MS 3600000.0
#define HALF_MS 15000    // of the time that a rate covers
#define PAUSE_MS 60000   // a longer step is not averaged with others
#define SHORTEST_MS 1000 // a shorter time would give a spike
#define CLOSE_MS 10000   // of reading: twice the lag that the usual commit interval causes
#define NOISE 1.05       // rates within this factor count as equal
#define FIGURE_MAX 1e15  // clients can commit any offset

static int64_t whole(double figure)
{
    return (int64_t)(figure < FIGURE_MAX ? figure + 0.5 : FIGURE_MAX);
}

void progress_add(struct progress *p, int64_t from, int64_t to, int64_t ms)
{
    if (from < 0 || to < from || ms < 0) {
        *p = (struct progress){0};
        return;
    }
    if (ms > PAUSE_MS || p->newer.ms > PAUSE_MS)
        *p = (struct progress){0};
    else if (p->newer.ms >= HALF_MS)
        *p = (struct progress){.older = p->newer};
    p->newer.offsets += (float)(to - from);
    p->newer.ms += (float)ms;
}

int64_t progress_per_hour(const struct progress *p, int64_t idle_ms)
{
    double ms = (double)(p->older.ms + p->newer.ms);
    if (idle_ms / 2 > HALF_MS && (double)idle_ms > 1.5 * (double)p->newer.ms)
        return 0;
    if (ms <= 0)
        return -1;
    return whole((double)(p->older.offsets + p->newer.offsets) * HOUR_MS /
                 (ms > SHORTEST_MS ? ms : SHORTEST_MS));
}

int64_t progress_gauge_read(struct progress_gauge *g, int64_t offset, uint64_t now_us)
{
    int64_t ms = (int64_t)(now_us - g->seen_us) / 1000;
    if (g->seen_us == 0 || ms >= PROGRESS_GAUGE_US / 1000) {
        progress_add(&g->progress, g->seen_us == 0 ? -1 : g->offset, offset, ms);
        g->offset = offset;
        g->seen_us = now_us;
    }
    return progress_per_hour(&g->progress, 0);
}

double progress_per_second(int64_t per_hour)
{
    return (double)per_hour / 3600;
}

struct outlook progress_outlook(int64_t lag, int64_t read_per_hour, int64_t written_per_hour)
{
    double read = (double)read_per_hour / HOUR_MS;
    double written = (double)written_per_hour / HOUR_MS;
    if (lag == 0)
        return (struct outlook){"caught up", 0};
    if (lag > 0 && read_per_hour == 0)
        return (struct outlook){"not reading", -1};
    if (lag < 0 || read < 0 || written < 0)
        return (struct outlook){NULL, -1};
    if ((double)lag <= CLOSE_MS * read && (double)lag <= CLOSE_MS * written)
        return (struct outlook){"keeping up", 0};
    if (read > written * NOISE)
        return (struct outlook){"catching up", whole((double)lag / (read - written))};
    return (struct outlook){written > read * NOISE ? "falling behind" : "not gaining", -1};
}
