// SPDX-License-Identifier: Apache-2.0
// From which length a wait for a replica counts as slow. Leaders and the controller share the rule.
#ifndef KRAFT_METADATA_SLOW_WAIT_H
#define KRAFT_METADATA_SLOW_WAIT_H

#include <stdbool.h>
#include <stdint.h>

#define SLOW_FLOOR_MS 50 // a shorter wait is never slow
#define SLOW_FACTOR 4    // nor is one of fewer times the usual one
// A record may just miss a fetch, and after a rest TCP needs seven round trips to open its window for 1 MB.
#define SLOW_ROUND_TRIPS 8
// A follower has one fetch in flight, so under load its waits grow with its distance.
#define SLOW_NEAR_MS 2
#define SLOW_DISTANCE_FACTOR_MAX 16

// The shortest slow wait for a broker whose round trip is `distance_ms`.
static inline int64_t slow_wait_ms(int64_t usual_ms, int32_t distance_ms)
{
    int64_t factor = 1 + (distance_ms / SLOW_NEAR_MS);
    int64_t ms =
        SLOW_FACTOR * usual_ms * (factor < SLOW_DISTANCE_FACTOR_MAX ? factor : SLOW_DISTANCE_FACTOR_MAX);
    return ((int64_t)SLOW_ROUND_TRIPS * distance_ms) + (ms > SLOW_FLOOR_MS ? ms : SLOW_FLOOR_MS);
}

static inline bool wait_is_outlier(int64_t wait_ms, int64_t usual_ms, int32_t distance_ms)
{
    return wait_ms >= slow_wait_ms(usual_ms, distance_ms);
}

#endif
