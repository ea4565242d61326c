// SPDX-License-Identifier: Apache-2.0
// Linux can leave a woken thread waiting behind a busy one until the next timer tick, 4 ms on many kernels,
// whatever their nice values. The idle scheduling class avoids that, but starves the work on a busy machine,
// and an unprivileged thread cannot leave it again.
#include "core/base/cpu_yield.h"

#include <sched.h>
#include <stdint.h>
#include <time.h>

#define RUN_NS_MIN 20000
#define RUN_NS_MAX 10000000
#define OWED_NS_IGNORED 2000000

static _Thread_local int64_t next_yield_ns; // earlier calls do nothing
static _Thread_local int64_t resumed_ns;    // when the last yield returned
static _Thread_local int64_t owed_ns;       // how much longer the thread has waited than it has run

static int64_t clock_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

// A yield can cost a whole time slice. Once the thread has waited noticeably longer than it has run, it makes
// up for that before it yields again, which keeps it moving when the cores are full.
void cpu_yield(void)
{
    int64_t before = clock_ns();
    if (before < next_yield_ns)
        return;
    (void)sched_yield();
    int64_t after = clock_ns(), ran = before - resumed_ns;
    owed_ns = (owed_ns > ran ? owed_ns - ran : 0) + after - before;
    owed_ns = owed_ns < RUN_NS_MAX ? owed_ns : RUN_NS_MAX;
    resumed_ns = after;
    next_yield_ns = after + (owed_ns < OWED_NS_IGNORED ? RUN_NS_MIN : owed_ns);
}
