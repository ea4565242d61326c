// SPDX-License-Identifier: Apache-2.0
// Parses durations and sizes that are written with units.
#ifndef KRAFT_BASE_QUANTITY_H
#define KRAFT_BASE_QUANTITY_H

#include <stdbool.h>
#include <stdint.h>

// "1w2d3h30m15s500ms" with any of the parts, the same in words ("1 hour 30 min"), or ISO 8601:
// "P1DT2H30M15S". A bare number is refused. So is a lone capital M outside ISO 8601, which could mean months
// or millions.
bool quantity_duration(const char *text, int64_t *ms);
// The same, but M means minutes.
bool quantity_duration_any_case(const char *text, int64_t *ms);
// "1000", "50M", "50MB", "50 mb" or "1.5GiB", optionally followed by `suffix`. K, M, G and T are decimal; Ki,
// Mi, Gi and Ti are binary.
bool quantity_bytes(const char *text, const char *suffix, int64_t *bytes);

#endif
