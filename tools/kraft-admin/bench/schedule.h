// SPDX-License-Identifier: Apache-2.0
// When each record of a load is due. The schedule depends only on the clock, never on the cluster's answers.
//
// Record k of the load is due k / rate seconds after the start. The partitions take turns, each with 1 +
// `sticky` records in a row. The functions number the records of each partition from 0.
#ifndef KRAFT_TOOLS_ADMIN_BENCH_SCHEDULE_H
#define KRAFT_TOOLS_ADMIN_BENCH_SCHEDULE_H

#include <stdint.h>

#include "tools/kraft-admin/bench/hist.h"

#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S INT64_C(1000000000)
#define SCHEDULE_RATE_MAX NS_PER_S       // keeps the arithmetic within 64 bits
#define SCHEDULE_ENDLESS (INT64_MAX / 2) // as a number of records or a time

struct schedule {
    int64_t start_ns;   // when the first record is due
    int64_t rate;       // records per second; 0 for a closed loop, where all are due at the start
    int64_t records;    // in the whole load
    int32_t partitions; // that share them
    int32_t sticky;     // records that follow another to its partition
};

int64_t schedule_due_ns(const struct schedule *s, int32_t partition, int64_t record);
int64_t schedule_count_due(const struct schedule *s, int32_t partition, int64_t now_ns);
int64_t schedule_count(const struct schedule *s, int32_t partition); // all of the partition's records
// Adds the microseconds that `count` records from `first` on have waited at `now_ns`. Open loop only.
void schedule_add_waits(const struct schedule *s, int32_t partition, int64_t first, int64_t count,
                        int64_t now_ns, struct hist *h);

#endif
