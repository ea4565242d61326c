// SPDX-License-Identifier: Apache-2.0
// Verifies suspected ranges in the background.
//
// Clients can raise suspicions, so the work is bounded: a partition has at most one in the queue, the broker
// runs one step at a time with a pause after each, and a partition is left alone for a while after a check.
//
// A step reads 4 MiB, at 64 MiB/s at most, and the rest after a check lasts 1 to 60 seconds, depending on how
// much it read.
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/upkeep/upkeep.h"

#define STEP_BYTES (4U << 20)    // what other suspicions and a shutdown wait for
#define PACE_BYTES_PER_MS 65536U // 64 MiB/s for all checks together
#define PAUSE_MS_MIN 2U          // between two steps
#define QUIET_US_MIN 1000000U    // after a check; one more microsecond for every few bytes that it read
#define QUIET_BYTES_PER_US 4U
#define QUIET_US_MAX 60000000U
#define RESTARTS_MAX 8 // of one check, when the log changes under it

struct suspicion {
    struct task task;
    struct partition *partition;  // one reference
    log_offset from, next, bound; // the range, and how far it is checked
    uint64_t bytes;               // read so far
    unsigned restarts;            // see RESTARTS_MAX
};

static void suspicion_free(struct task *t)
{
    struct suspicion *s = LIST_ENTRY(t, struct suspicion, task);
    partition_unref(s->partition);
    mem_free(s);
}

static void conclude(struct suspicion *s, int err)
{
    struct partition *p = s->partition;
    struct wake_list wl = {.count = 0};
    uint64_t quiet_us = QUIET_US_MIN + s->bytes / QUIET_BYTES_PER_US;
    mutex_lock(&p->lock);
    p->damage.suspected = false;
    p->damage.quiet_until = node_clock(p->env->node) + (quiet_us < QUIET_US_MAX ? quiet_us : QUIET_US_MAX);
    if (err == 0)
        partition_wake_watches_locked(p, 0, true, &wl);
    mutex_unlock(&p->lock);
    wake_list_send(&wl);
}

static struct task_next check_step(struct task *t)
{
    struct suspicion *s = LIST_ENTRY(t, struct suspicion, task);
    struct plog_check_args args = {.from = s->next, .bound = s->bound, .max_bytes = STEP_BYTES};
    struct plog_check_result result = {0};
    int err = partition_verify(s->partition, &args, &result, NULL);
    s->bytes += result.bytes;
    bool more = err == 0 && result.next > s->next && result.next < s->bound;
    struct task_next next = {.outcome = TASK_DONE,
                             .rest_ms = PAUSE_MS_MIN + result.bytes / PACE_BYTES_PER_MS};
    if (more)
        s->next = result.next;
    if (more || (err == ERR_AGAIN && s->restarts++ < RESTARTS_MAX))
        next.outcome = TASK_LATER;
    else
        conclude(s, err);
    return next;
}

void verifier_add_locked(struct partition *p, log_offset from, log_offset bound)
{
    MUST_HOLD(&p->lock);
    struct suspicion *s = mem_alloc(sizeof *s);
    *s = (struct suspicion){.partition = partition_ref(p), .from = from, .next = from, .bound = bound};
    task_wake(&p->env->broker->upkeep->verifier, &s->task);
}

void verifier_init(struct task_class *checks, const struct broker_env *env)
{
    task_class_init(checks, env->scheduler,
                    (struct task_class){.step = check_step,
                                        .release = suspicion_free,
                                        .pool = pool_create(env->node, POOL_VERIFY)});
}
