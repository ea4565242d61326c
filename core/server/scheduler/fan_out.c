// SPDX-License-Identifier: Apache-2.0
// Runs a fan-out as a few jobs that take steps from a shared counter.
#include "core/server/scheduler/fan_out.h"

#include <stdatomic.h>

#include "core/base/list.h"
#include "core/base/mem.h"

struct branch {
    struct node_job job; // on the pool
    struct run *run;     // its owner
};

struct run {
    struct fan_out what;      // as given
    atomic_size_t next;       // first step that no job has taken
    size_t running;           // jobs that are not done; on the loop
    struct branch branches[]; // one for each job
};

static void take_steps(struct node_job *j)
{
    struct run *r = LIST_ENTRY(j, struct branch, job)->run;
    for (size_t i; (i = atomic_fetch_add_explicit(&r->next, 1, memory_order_relaxed)) < r->what.count;)
        r->what.step(r->what.data, i);
}

static void take_steps_cb(struct node_job *j)
{
    struct run *r = LIST_ENTRY(j, struct branch, job)->run;
    if (--r->running > 0)
        return;
    struct fan_out what = r->what;
    mem_free(r);
    what.done(what.data);
}

void fan_out_run(const struct fan_out *f)
{
    size_t jobs = f->blocking < 1 ? 1 : f->blocking < FAN_OUT_JOBS_MAX ? f->blocking : FAN_OUT_JOBS_MAX;
    struct run *r = mem_zalloc(sizeof *r + jobs * sizeof *r->branches);
    r->what = *f;
    r->running = jobs;
    for (size_t i = 0; i < jobs; i++) {
        r->branches[i] =
            (struct branch){.job = {.work = take_steps, .done = take_steps_cb, .loop = f->loop}, .run = r};
        node_pool_run(f->pool, &r->branches[i].job);
    }
}
