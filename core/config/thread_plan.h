// SPDX-License-Identifier: Apache-2.0
// How many loops, fetchers and pool threads a node uses, from its cores, memory, log directories and keys.
#ifndef KRAFT_CONFIG_THREAD_PLAN_H
#define KRAFT_CONFIG_THREAD_PLAN_H

#include <stdint.h>

struct server_config;

// Pools start their threads on demand, so their sizes are upper bounds.
struct thread_plan {
    unsigned cores;            // that the process may use
    unsigned data_loops;       // for client connections, fetchers and coordinators
    const char *loops_reason;  // what decided `data_loops`: a key's name, "cores" or "memory"
    unsigned fetchers;         // connections to each leader; 0: by load
    unsigned short_threads;    // syncs and checkpoints
    unsigned read_threads;     // cold reads and searches by time
    unsigned failover_threads; // log loads, truncation and the ISR review
    unsigned load_threads;     // coordinator loads
    unsigned recovery_threads; // for each log directory, at the start
};

// `cores` 0 counts as 1, and `memory_bytes` 0 as plenty.
struct thread_plan thread_plan_make(const struct server_config *c, unsigned cores, uint64_t memory_bytes);

#endif
