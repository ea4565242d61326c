// SPDX-License-Identifier: Apache-2.0
// Sizes and durations as people write them, and the pause of commands that poll.
#ifndef KRAFT_TOOLS_ADMIN_UNITS_H
#define KRAFT_TOOLS_ADMIN_UNITS_H

#include <stdbool.h>

#include "core/base/unit_text.h"

struct units_text units_duration(int64_t ms); // "45s", "2m05s", "3h20m"
// Reads "1000", "50M", "50MB", "1.5GiB" or "50MB/s". K, M and G are decimal; Ki, Mi and Gi are binary.
bool units_parse_rate(const char *text, int64_t *bytes_per_second);

void sleep_ms(int ms);

#endif
