// SPDX-License-Identifier: Apache-2.0
// A progress display on standard error: a bar on a terminal, otherwise a line every few seconds.
#ifndef KRAFT_TOOLS_ADMIN_PROGRESS_H
#define KRAFT_TOOLS_ADMIN_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct progress {
    bool terminal;      // draw a bar in place
    int64_t started_ms; // first sample
    int64_t sampled_ms; // last sample
    int64_t printed_ms; // last plain line
    int64_t bytes;      // at the last sample
    double rate;        // bytes per second
};

struct progress_counts {
    int64_t bytes, bytes_total;
    int64_t partitions, partitions_total;
    bool paused;
};

struct progress progress_begin(void);
void progress_sample(struct progress *p, int64_t bytes); // updates the rate
void progress_draw(struct progress *p, struct progress_counts counts);
void progress_clear(const struct progress *p); // before other output, and at the end

#endif
