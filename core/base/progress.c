// SPDX-License-Identifier: Apache-2.0
// Measures the advance of an offset.
#include "core/base/progress.h"

#include <stddef.h>

#define HOUR_MS 3600000.0
#define HALF_MS 15000    // of the time that a rate covers
#define PAUSE_MS 60000   // a longer step is not averaged with others
#define SHORTEST_MS 1000 // a shorter time would give a spike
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
