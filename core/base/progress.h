// SPDX-License-Identifier: Apache-2.0
// How fast an offset advances. Rates are offsets per hour, or -1 if unknown.
//
// Offsets move in steps that may be minutes apart, so a rate runs from one step to another: over the last 15
// to 30 seconds, or over whole steps if those are longer. The structs start as zeros.
#ifndef KRAFT_BASE_PROGRESS_H
#define KRAFT_BASE_PROGRESS_H

#include <stdint.h>

struct progress {
    struct {
        float offsets, ms;
    } older, newer;
};

void progress_add(struct progress *p, int64_t from, int64_t to, int64_t ms); // a step back forgets the past
int64_t progress_per_hour(const struct progress *p, int64_t idle_ms); // 0 once the next step is overdue

#define PROGRESS_GAUGE_US 1000000 // a gauge takes no readings that are closer

// For an offset that is looked at now and then.
struct progress_gauge {
    struct progress progress;
    int64_t offset;
    uint64_t seen_us; // 0: never
};

int64_t progress_gauge_read(struct progress_gauge *g, int64_t offset, uint64_t now_us); // its rate

// Negative if the rate is unknown.
double progress_per_second(int64_t per_hour);

#endif
