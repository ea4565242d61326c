// SPDX-License-Identifier: Apache-2.0
// Exponential backoff: the pause before something that has failed is tried again.
#ifndef KRAFT_BASE_BACKOFF_H
#define KRAFT_BASE_BACKOFF_H

#include <stdint.h>

// The pause after `failures` attempts in a row: 0 after none, `first_ms` after one, and twice as long after
// each further one, but never above `limit_ms`. A caller that needs jitter applies it to the result.
static inline uint64_t backoff_ms(uint64_t first_ms, uint64_t limit_ms, uint32_t failures)
{
    if (failures == 0 || first_ms == 0)
        return 0;
    return failures > 64 || first_ms > limit_ms >> (failures - 1) ? limit_ms : first_ms << (failures - 1);
}

#endif
