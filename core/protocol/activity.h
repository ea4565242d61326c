// SPDX-License-Identifier: Apache-2.0
// Joins the activity that brokers report in DescribeClients into the figures of brokers and partitions. The
// console and kraft-admin share it. A negative figure is unknown.
#ifndef KRAFT_PROTOCOL_ACTIVITY_H
#define KRAFT_PROTOCOL_ACTIVITY_H

#include <jansson.h>

#include "core/base/types.h"
#include "core/protocol/client_tally.h"

// Per second, without replication.
struct flow {
    int64_t bytes_in, bytes_out;
    double records_in;
};
#define FLOW_UNKNOWN ((struct flow){-1, -1, -1})

struct broker_activity {
    int64_t uptime_ms, load_percent;
    int64_t wait_ms; // of the median leader, since one that is slow itself waits long for everybody
};

struct activity {
    struct arena *arena;
    struct hmap brokers, partitions;
};

void activity_init(struct activity *a, struct arena *arena);
void activity_fini(struct activity *a);
void activity_add(struct activity *a, broker_id from, const client_report *report); // copies what it keeps

struct broker_activity activity_of_broker(const struct activity *a, broker_id id);
// The sum over its replicas. Unknown if it has a leader that has not reported.
struct flow activity_of_partition(const struct activity *a, struct uuid topic, partition_id index,
                                  broker_id leader);
struct flow flow_sum(struct flow a, struct flow b);

// A rate or a mean: with decimals only below 10, and null if unknown.
json_t *activity_json(double figure);

#endif
