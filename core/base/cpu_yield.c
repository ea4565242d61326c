// SPDX-License-Identifier: Apache-2.0
// Linux can leave a woken thread waiting behind a busy one until the next timer tick, 4 ms on many kernels,
// whatever their nice values. The idle scheduling class avoids that, but starves the work on a busy machine,
// and an unprivileged thread cannot leave it again.
#include "core/base/cpu_yield.h"

#include <sched.h>
#include <stdint.h>
#include <time.h>

#define RUN_NS_MIN 40000
#define RUN_NS_MAX 10000000

static _Thread_local int64_t next_yield_ns;

static int64_t clock_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

// A yield can cost a whole time slice. The thread therefore runs for as long as it has waited before it
// yields again, which keeps it moving when the cores are full.
void cpu_yield(void)
{
    int64_t before = clock_ns();
    if (before < next_yield_ns)
        return;
    (void)sched_yield();
    int64_t after = clock_ns(), waited = after - before;
    next_yield_ns = after + (waited < RUN_NS_MIN ? RUN_NS_MIN : waited > RUN_NS_MAX ? RUN_NS_MAX : waited);
}
