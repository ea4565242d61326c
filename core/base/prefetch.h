// SPDX-License-Identifier: Apache-2.0
// Asks the processor for all cache lines of an object at once, so that their misses overlap.
#ifndef KRAFT_BASE_PREFETCH_H
#define KRAFT_BASE_PREFETCH_H

#include <stddef.h>

#define CACHE_LINE_BYTES 64

static inline void prefetch(const void *object, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)object + at);
    __builtin_prefetch((const char *)object + bytes - 1);
    // To gcc, a function that only prefetches has no effect, and it would drop the calls of one.
    __asm__ volatile("");
}

#endif
