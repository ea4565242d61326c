// SPDX-License-Identifier: Apache-2.0
// When a group counts as standing still in a partition, for kraft-admin and the console.
#ifndef KRAFT_BASE_STANDSTILL_H
#define KRAFT_BASE_STANDSTILL_H

#include <stdbool.h>
#include <stdint.h>

#define STANDSTILL_MS 30000 // that a record has waited: several times the usual commit interval

// Figures that are unknown are negative. A commit before the log's start is another fault.
static inline bool is_standstill(int64_t lag_ms, double read_rate, int64_t expired)
{
    return lag_ms >= STANDSTILL_MS && read_rate == 0 && expired <= 0;
}

#endif
