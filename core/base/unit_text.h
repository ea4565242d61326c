// SPDX-License-Identifier: Apache-2.0
// Counts, sizes and periods as people read them.
#ifndef KRAFT_BASE_UNIT_TEXT_H
#define KRAFT_BASE_UNIT_TEXT_H

#include <stdint.h>

struct units_text {
    char text[32];
};

struct units_phrase {
    char text[64];
};

struct units_phrase units_count(int64_t count, const char *noun); // "1 record", "2 records"
struct units_text units_bytes(int64_t bytes);                     // "512 B", "1.5 GB"; "-" if negative
struct units_text units_period(int64_t ms); // in the largest unit that fits: "1.5 s", "7 d"

#endif
