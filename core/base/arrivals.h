// SPDX-License-Identifier: Apache-2.0
// Since when a log's offsets could be read, by the broker's clock. Producers choose the records' timestamps,
// so those do not tell.
#ifndef KRAFT_BASE_ARRIVALS_H
#define KRAFT_BASE_ARRIVALS_H

#include <stdint.h>

#define ARRIVALS_MAX 32

// Starts as zeros.
struct arrivals {
    struct arrival {
        int64_t end, seen_ms;
    } * items; // both rise
    int32_t count;
};

void arrivals_fini(struct arrivals *a);
void arrivals_note(struct arrivals *a, int64_t end, int64_t now_ms); // a step back forgets the past
// For how long the offset has been there at least.
int64_t arrivals_waited_ms(const struct arrivals *a, int64_t offset, int64_t now_ms);

#endif
