// SPDX-License-Identifier: Apache-2.0
// Sizes a node's loops, fetchers and pools.
#include "core/config/thread_plan.h"

#include "core/config/server_config.h"
#include "core/config/server_internal.h"

#define STOCK_NETWORK_THREADS 3 // in the server.properties that Kafka ships
#define STOCK_IO_THREADS 8      // the same
#define LOOPS_MAX 64            // each loop has its own connections to other brokers
#define LOOP_MEMORY_BYTES                                                                                    \
    (32u << 20)                 // of the machine for each loop, which has a stack and buffers of its own
#define FETCHERS_MAX 1024       // for one leader; far more than there are loops
#define READ_THREADS_MAX 256    // far more than disks serve at once
#define RECOVERY_THREADS_MAX 16 // of a directory's recovery, and of the failover and load pools
#define THREADS_PER_DIR 4       // jobs that are stuck on one directory must leave threads for the others

static unsigned larger(unsigned a, unsigned b)
{
    return a > b ? a : b;
}

static unsigned clamp(uint64_t value, unsigned low, unsigned high)
{
    return value < low ? low : value > high ? high : (unsigned)value;
}

static unsigned given(const struct server_config *c, const char *key) // 0: not set
{
    return config__given(c, key) ? (unsigned)config__long(c, key) : 0;
}

// A data loop does the work of both kinds of Kafka's threads. Three network threads beside eight or more I/O
// threads come from Kafka's stock file, and were never meant to limit the broker to three cores.
static unsigned network_threads_cap(const struct server_config *c)
{
    unsigned network = given(c, "num.network.threads");
    return network == STOCK_NETWORK_THREADS && given(c, "num.io.threads") >= STOCK_IO_THREADS ? 0 : network;
}

static void plan_loops(const struct server_config *c, uint64_t memory_bytes, struct thread_plan *p)
{
    unsigned forced = given(c, "kraft.network.loops");
    unsigned cap = network_threads_cap(c);
    // Of two cores, one is better left to the kernel's network and disk work.
    unsigned by_cores = p->cores <= 2 ? 1 : p->cores;
    unsigned by_memory = memory_bytes > 0 ? clamp(memory_bytes / LOOP_MEMORY_BYTES, 1, LOOPS_MAX) : LOOPS_MAX;
    if (forced > 0) {
        p->data_loops = forced;
        p->loops_reason = "kraft.network.loops";
    } else if (cap > 0 && cap <= by_cores) {
        p->data_loops = cap;
        p->loops_reason = "num.network.threads";
    } else if (cap == 0 && by_memory < by_cores) {
        p->data_loops = by_memory;
        p->loops_reason = by_memory < LOOPS_MAX ? "memory" : "cores";
    } else {
        p->data_loops = by_cores;
        p->loops_reason = "cores";
    }
}

struct thread_plan thread_plan_make(const struct server_config *c, unsigned cores, uint64_t memory_bytes)
{
    struct thread_plan p = {.cores = larger(cores, 1)};
    plan_loops(c, memory_bytes, &p);

    p.fetchers = clamp(given(c, "num.replica.fetchers"), 0, FETCHERS_MAX);

    unsigned by_dirs = c->log_dirs_count > 1 ? THREADS_PER_DIR * c->log_dirs_count : 2;
    unsigned io = given(c, "num.io.threads");
    unsigned readers = larger(larger(by_dirs, THREADS_PER_DIR), larger(p.cores, io));
    p.read_threads = clamp(io > 0 && io != STOCK_IO_THREADS ? io : readers, 1, READ_THREADS_MAX);
    p.short_threads = larger(by_dirs, clamp(p.cores / 2, 2, STOCK_IO_THREADS));
    p.failover_threads = larger(by_dirs, clamp(p.cores, 2, RECOVERY_THREADS_MAX));
    p.load_threads = clamp(p.cores / 2, 2, RECOVERY_THREADS_MAX);

    unsigned recovery = given(c, "num.recovery.threads.per.data.dir");
    unsigned dirs = larger(c->log_dirs_count, 1);
    p.recovery_threads = recovery > 0 ? clamp(recovery, 1, READ_THREADS_MAX)
                                      : clamp((p.cores + dirs - 1) / dirs, 2, RECOVERY_THREADS_MAX);
    return p;
}
