// SPDX-License-Identifier: Apache-2.0
// From which length a wait for a replica counts as slow. Leaders and the controller share the rule.
#ifndef KRAFT_METADATA_SLOW_WAIT_H
#define KRAFT_METADATA_SLOW_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#define SLOW_FLOOR_MS 50 // a shorter wait is never slow
#define SLOW_FACTOR 4    // nor is one of fewer times the usual one
// After a rest, TCP needs seven round trips to open its window for 1 MB, and the acknowledgement one more.
#define SLOW_ROUND_TRIPS 8

// The shortest slow wait for a broker whose round trip is `distance_ms`.
static inline int64_t slow_wait_ms(int64_t usual_ms, int32_t distance_ms)
{
    int64_t ms = SLOW_FACTOR * usual_ms;
    return ((int64_t)SLOW_ROUND_TRIPS * distance_ms) + (ms > SLOW_FLOOR_MS ? ms : SLOW_FLOOR_MS);
}

static inline bool wait_is_outlier(int64_t wait_ms, int64_t usual_ms, int32_t distance_ms)
{
    return wait_ms >= slow_wait_ms(usual_ms, distance_ms);
}

#endif
