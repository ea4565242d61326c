// SPDX-License-Identifier: Apache-2.0
// Reads ISO 8601 durations in the form that Java accepts: PnDTnHnMn.nS.
#ifndef KRAFT_CONFIG_DURATION_H
#define KRAFT_CONFIG_DURATION_H

#include "core/base/slice.h"

// Fractions of a millisecond are dropped. False if the text is malformed, negative or too large.
bool config_read_duration(struct slice text, int64_t *out_ms);

#endif
