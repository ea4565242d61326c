// SPDX-License-Identifier: Apache-2.0
// The log cleaner: compacts this broker's replicas, dirtiest first, on a pool of its own.
#ifndef KRAFT_SERVER_CLEANER_H
#define KRAFT_SERVER_CLEANER_H

struct cleaner;
struct replica_manager;

// On the first data loop. No thread starts until a compacted partition has records.
struct cleaner *cleaner_start(struct replica_manager *m);
// After scheduler_fini, which abandons unfinished passes. NULL allowed.
void cleaner_destroy(struct cleaner *c);

#endif
