// SPDX-License-Identifier: Apache-2.0
// The ordered executor of metadata images and its watchdog.
#include "core/server/broker/image_applier.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/scheduler/stall_guard.h"

#define TICKS_PER_TIMEOUT 10 // a stall is noticed at most a tenth of the timeout late
#define RETRY_POLL_MS 10
#define BARRIER_HOLD_US 3000000 // for which a change that has postponed a replica does not count as applied

// One attempt to get from one image to the next. It owns all it uses, since it may be abandoned.
struct apply_job {
    struct node_job job;           // on the applier's pool
    struct image_applier *applier; // whose
    struct image *from, *to;       // one reference each
    struct arena arena;            // holds the delta's lists
    struct image_delta delta;      // between the two
    struct log_dir *stalled;       // where the attempt before this one got stuck; NULL none
    struct stall_guard guard;      // where this one is now
};

// Checks that a pool and a data loop still run.
struct loop_probe {
    struct node_job job;           // passes through the pool to the loop
    struct image_applier *applier; // whose
};

struct image_applier {
    struct broker *broker;         // whose
    struct node_loop *loop;        // where it is driven from
    struct node_pool *pool;        // has spare threads to replace blocked ones
    image_applied_cb *applied_cb;  // reports progress
    void *data;                    // for applied_cb
    struct image *applied;         // what the partitions follow
    struct image *next;            // newest image that waits; NULL none
    struct apply_job *running;     // NULL when idle
    struct list after_running;     // image_barrier: wait for `running`
    struct list after_next;        // image_barrier: wait for `next`
    struct node_timer watchdog;    // ticks while a job runs
    struct node_timer probe_timer; // runs after a stall
    struct node_timer retry_timer; // runs while a replica is postponed
    mono_us postponed_since;       // 0: none is
    struct log_dir **to_strand;    // abandoned directories whose partitions are still in the table
    unsigned to_strand_count;      // of them
    atomic_uint probes;            // data loops that have not answered since
    bool stopped;                  // image_applier_stop was called
};

static void apply_next(struct image_applier *a);

static uint64_t timeout_ms(const struct image_applier *a)
{
    return (uint64_t)a->broker->settings.dir_stall_ms;
}

static void apply(struct node_job *j)
{
    struct apply_job *job = LIST_ENTRY(j, struct apply_job, job);
    struct broker *b = job->applier->broker;
    if (job->stalled != NULL) {
        replica_manager_strand(b->replicas, job->stalled, &job->delta, job->applier->pool);
    }
    broker_publish(b, job->to, &job->delta, &job->guard);
    // The delta may be empty, but the loops must let go of stranded partitions before a request finds one.
    for (unsigned i = 0; job->stalled != NULL && i < b->loops_count; i++) {
        node_loop_wake(b->loops[i].requests.loop);
    }
}

static void pass(struct list *barriers)
{
    for (struct list_node *n; (n = list_pop(barriers)) != NULL;) {
        struct image_barrier *b = LIST_ENTRY(n, struct image_barrier, link);
        b->passed(b);
    }
}

static void pass_all(struct image_applier *a)
{
    pass(&a->after_running);
    pass(&a->after_next);
}

static bool holds_barriers(const struct image_applier *a)
{
    return a->postponed_since != 0 && node_clock(a->broker->node) - a->postponed_since < BARRIER_HOLD_US;
}

// While no job runs.
static void await_postponed(struct image_applier *a)
{
    if (a->stopped || !replica_manager_has_postponed(a->broker->replicas)) {
        a->postponed_since = 0;
    } else {
        a->postponed_since = a->postponed_since != 0 ? a->postponed_since : node_clock(a->broker->node);
        node_timer_start(a->loop, &a->retry_timer, RETRY_POLL_MS);
    }
    if (!holds_barriers(a)) {
        pass(&a->after_running);
    }
}

// Reports the job unless it was abandoned, and frees it.
static void finish(struct apply_job *job)
{
    struct image_applier *a = job->applier;
    if (a->running == job) {
        atomic_store(&a->broker->blocking_dir, NULL);
        node_timer_stop(a->loop, &a->watchdog);
        image_unref(a->applied);
        a->applied = image_ref(job->to);
        if (!a->stopped) {
            a->applied_cb(a->data, job->to, &job->delta);
        }
        a->running = NULL;
        await_postponed(a);
    }
    mutex_fini(&job->guard.lock);
    arena_fini(&job->arena);
    image_unref(job->from);
    image_unref(job->to);
    mem_free(job);
}

static void apply_cb(struct node_job *j)
{
    struct apply_job *job = LIST_ENTRY(j, struct apply_job, job);
    struct image_applier *a = job->applier;
    finish(job);
    apply_next(a);
}

// Takes over the reference of `to`.
static void start(struct image_applier *a, struct image *to, struct log_dir *stalled)
{
    struct apply_job *job = mem_alloc(sizeof *job);
    *job = (struct apply_job){.job = {.work = apply, .done = apply_cb, .loop = a->loop},
                              .applier = a,
                              .from = image_ref(a->applied),
                              .to = to,
                              .stalled = stalled};
    mutex_init(&job->guard.lock, LOCK_STALL_GUARD);
    arena_init(&job->arena);
    image_diff(job->from, job->to, &job->arena, &job->delta);
    a->running = job;
    if (stalled == NULL && !replica_manager_has_postponed(a->broker->replicas) &&
        job->delta.partitions_count + job->delta.configs_count + job->delta.brokers_count == 0) {
        apply(&job->job); // touches no partition: an idle cluster's no-op records wake no thread
        finish(job);
        return;
    }
    node_timer_start(a->loop, &a->watchdog, timeout_ms(a) / TICKS_PER_TIMEOUT);
    node_pool_run(a->pool, &job->job);
}

static bool has_work(const struct image_applier *a)
{
    return a->next != NULL || (a->to_strand_count > 0 && image_offset(a->applied) >= 0);
}

static void apply_next(struct image_applier *a)
{
    while (a->running == NULL && has_work(a) && !a->stopped) {
        struct image *to = a->next != NULL ? a->next : image_ref(a->applied);
        a->next = NULL;
        list_splice_tail(&a->after_running, &a->after_next);
        start(a, to, a->to_strand_count > 0 ? a->to_strand[--a->to_strand_count] : NULL);
    }
}

static void retry_timer_cb(struct node_timer *t)
{
    struct image_applier *a = LIST_ENTRY(t, struct image_applier, retry_timer);
    if (a->running != NULL) { // its end starts the timer again
        return;
    }
    if (replica_manager_retry_is_due(a->broker->replicas)) {
        image_applier_submit(a, a->applied);
    } else {
        await_postponed(a);
    }
}

static void probe_work(struct node_job *j)
{
    // Getting a thread is the test.
}

static void probe_cb(struct node_job *j)
{
    struct loop_probe *probe = LIST_ENTRY(j, struct loop_probe, job);
    (void)atomic_fetch_sub(&probe->applier->probes, 1);
    mem_free(probe);
}

static void probe_timer_cb(struct node_timer *t)
{
    struct image_applier *a = LIST_ENTRY(t, struct image_applier, probe_timer);
    if (atomic_load(&a->probes) > 0) {
        node_stop(
            a->broker->node,
            "requests are blocked on a stalled log directory; repair the disk or remove it from log.dirs");
    }
}

static void send_probe(struct image_applier *a, struct node_pool *pool, struct node_loop *loop)
{
    struct loop_probe *probe = mem_alloc(sizeof *probe);
    *probe = (struct loop_probe){.job = {.work = probe_work, .done = probe_cb, .loop = loop}, .applier = a};
    (void)atomic_fetch_add(&a->probes, 1);
    node_pool_run(pool, &probe->job);
}

static void probe_data_loops(struct image_applier *a)
{
    const struct broker *b = a->broker;
    for (unsigned i = 0; i < b->loops_count; i++) {
        send_probe(a, b->pool_short, b->loops[i].requests.loop);
    }
    send_probe(a, b->pool_read, a->loop);
    send_probe(a, b->pool_failover, a->loop);
    node_timer_start(a->loop, &a->probe_timer, timeout_ms(a));
}

// The last directory is waited for: without it the node would stop, and its disk may yet respond.
static bool has_other_dir(const struct image_applier *a, const struct log_dir *dir)
{
    const struct replica_manager *m = a->broker->replicas;
    for (unsigned i = 0; i < replica_manager_dirs(m); i++) {
        if (replica_manager_dir(m, i) != dir && replica_manager_dir_is_online(m, i)) {
            return true;
        }
    }
    return false;
}

// Starts the running job anew if it waits for a directory that was abandoned.
static bool replace_blocked_job(struct image_applier *a)
{
    for (unsigned i = 0; i < a->to_strand_count; i++) {
        struct log_dir *dir = a->to_strand[i];
        if (stall_guard_give_up(&a->running->guard, dir)) {
            a->to_strand[i] = a->to_strand[--a->to_strand_count];
            start(a, image_ref(a->running->to), dir);
            return true;
        }
    }
    return false;
}

static void watchdog_cb(struct node_timer *t)
{
    struct image_applier *a = LIST_ENTRY(t, struct image_applier, watchdog);
    pass_all(a);
    if (replace_blocked_job(a)) {
        return;
    }
    atomic_store(&a->broker->blocking_dir, stall_guard_lingers(&a->running->guard));
    node_timer_start(a->loop, &a->watchdog, timeout_ms(a) / TICKS_PER_TIMEOUT);
}

void image_applier_abandon(struct image_applier *a, struct log_dir *dir)
{
    if (a->stopped || log_dir_is_offline(dir) || !has_other_dir(a, dir)) {
        return;
    }
    log_dir_abandon(dir, "the disk did not respond within kraft.log.dir.stall.timeout.ms");
    probe_data_loops(a);
    a->to_strand[a->to_strand_count++] = dir;
    if (a->running != NULL) {
        (void)replace_blocked_job(a);
    }
    apply_next(a);
}

struct image_applier *image_applier_create(struct broker *b, struct node_loop *loop, void *data,
                                           image_applied_cb *applied)
{
    struct image_applier *a = mem_alloc(sizeof *a);
    // Each stalled directory can block two threads, and the last directory is never abandoned.
    unsigned threads = 2 * b->settings.log_dirs_count - 1;
    *a = (struct image_applier){.broker = b,
                                .loop = loop,
                                .pool = pool_create_sized(b->node, POOL_APPLY, threads),
                                .applied_cb = applied,
                                .data = data,
                                .applied = image_empty(),
                                .to_strand = mem_calloc(b->settings.log_dirs_count, sizeof *a->to_strand),
                                .watchdog.fire = watchdog_cb,
                                .retry_timer.fire = retry_timer_cb,
                                .probe_timer.fire = probe_timer_cb};
    list_init(&a->after_running);
    list_init(&a->after_next);
    return a;
}

void image_applier_submit(struct image_applier *a, struct image *image)
{
    image_unref(a->next);
    a->next = image_ref(image);
    apply_next(a);
}

void image_applier_wait(struct image_applier *a, struct image_barrier *b)
{
    if ((a->running == NULL && !holds_barriers(a)) || a->stopped) {
        b->passed(b);
    } else {
        list_add_tail(a->next != NULL ? &a->after_next : &a->after_running, &b->link);
    }
}

void image_applier_stop(struct image_applier *a)
{
    a->stopped = true;
    pass_all(a);
    node_timer_stop(a->loop, &a->watchdog);
    node_timer_stop(a->loop, &a->probe_timer);
    node_timer_stop(a->loop, &a->retry_timer);
}

void image_applier_free(struct image_applier *a)
{
    if (a != NULL) {
        image_unref(a->applied);
        image_unref(a->next);
        mem_free(a->to_strand);
        mem_free(a);
    }
}
