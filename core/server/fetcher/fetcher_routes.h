// SPDX-License-Identifier: Apache-2.0
// Which lane copies each partition, and which loop runs each lane. The caller serializes the calls.
//
// A leader's lanes are numbered from 0. Those below its width take partitions; the others give theirs away.
// A lane has a loop while it has partitions.
#ifndef KRAFT_SERVER_FETCHER_ROUTES_H
#define KRAFT_SERVER_FETCHER_ROUTES_H

#include "core/base/hmap.h"
#include "core/base/node.h"
#include "core/replica_rules/fetcher_load.h"
#include "core/server/link/partition_key.h"

struct lane_id {
    broker_id leader;
    unsigned lane;
    unsigned loop; // index of the data loop
};

struct fetcher_routes {
    struct node_loop **loops; // the data loops
    unsigned loops_count;
    unsigned fixed_width;   // num.replica.fetchers; 0: by load
    struct hmap leaders;    // broker id -> its lanes
    struct hmap partitions; // partition_key -> its route
};

void fetcher_routes_init(struct fetcher_routes *r, struct node_loop *const *loops, unsigned count,
                         unsigned fixed_width);
void fetcher_routes_fini(struct fetcher_routes *r);

bool fetcher_routes_find(const struct fetcher_routes *r, const struct partition_key *key,
                         struct lane_id *out);
// Gives a partition that has no lane the one of `leader` with the fewest.
struct lane_id fetcher_routes_add(struct fetcher_routes *r, const struct partition_key *key,
                                  broker_id leader);
void fetcher_routes_remove(struct fetcher_routes *r, const struct partition_key *key); // it has a lane

void fetcher_routes_report(struct fetcher_routes *r, broker_id leader, const struct fetcher_report *report,
                           mono_us now);
// How many partitions the lane should give away, by removing and adding each.
size_t fetcher_routes_surplus(const struct fetcher_routes *r, struct lane_id id);

#endif
