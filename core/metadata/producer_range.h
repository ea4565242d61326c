// SPDX-License-Identifier: Apache-2.0
// The ranges of producer ids that keep the sites of a mirror from giving out the same one.
//
// Apache Kafka and clusters without mirrors count from 0, and so share the lowest ids. Any other cluster
// takes its ids from ranges that only it uses (core/controller/controller_producer_ids.c).
#ifndef KRAFT_METADATA_PRODUCER_RANGE_H
#define KRAFT_METADATA_PRODUCER_RANGE_H

#include <stdint.h>

#define PRODUCER_RANGE_IDS ((int64_t)1 << 32)
#define PRODUCER_SHARED_END ((int64_t)1 << 46)
#define PRODUCER_RANGES_END ((int64_t)1 << 53) // JavaScript clients hold an id in a double

static inline int64_t producer_range_start(int64_t id)
{
    return id - id % PRODUCER_RANGE_IDS;
}

#endif
