// SPDX-License-Identifier: Apache-2.0
// Sizes and durations as people write them, and the pause of commands that poll.
#ifndef KRAFT_TOOLS_ADMIN_UNITS_H
#define KRAFT_TOOLS_ADMIN_UNITS_H

#include <stdbool.h>
#include <stdint.h>

struct units_text {
    char text[32];
};

struct units_text units_bytes(int64_t bytes); // "512 B", "1.5 GB"; "-" if negative
struct units_text units_duration(int64_t ms); // "45s", "2m05s", "3h20m"
struct units_text units_period(int64_t ms);   // in the largest unit that fits: "1.5 s", "7 d"
// Reads "1000", "50M", "50MB", "1.5GiB" or "50MB/s". K, M and G are decimal; Ki, Mi and Gi are binary.
bool units_parse_rate(const char *text, int64_t *bytes_per_second);

void sleep_ms(int ms);

#endif
