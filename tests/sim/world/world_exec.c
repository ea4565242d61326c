// SPDX-License-Identifier: Apache-2.0
// Loops, tasks, timers and pools of the node interface over virtual time.
#include <stdio.h>
#include "core/base/assert.h"
#include "tests/sim/world/world_priv.h"

mono_us node_now(struct node_loop *loop)
{
    return world_host_mono(loop->node->host);
}

mono_us node_clock(struct node *n)
{
    struct world *w = n->w;
    mono_us at = w->disks != WORLD_JOBS_WAIT && w->current == n ? world_leaves_at(w) : w->now;
    return world_host_mono(n->host) + (at == WORLD_NEVER ? 0 : at - w->now);
}

time_ms node_wall(struct node *n)
{
    return world_host_wall(n->host);
}

// ---- loops and tasks
// -------------------------------------------------------------------------------------------
struct node_loop *node_loop_create(struct node *n, const char *name)
{
    struct node_loop *l = mem_zalloc(sizeof *l);
    l->node = n;
    (void)snprintf(l->name, sizeof l->name, "%s", name);
    l->next = n->loops;
    n->loops = l;
    return l;
}

struct node *node_loop_node(struct node_loop *loop)
{
    return loop->node;
}

atomic_int *node_loop_users(struct node_loop *loop)
{
    return &loop->users;
}

mono_us node_loop_busy_us(struct node_loop *loop)
{
    return 0; // work takes no time here
}

bool node_loop_is_current(struct node_loop *loop)
{
    return loop->node->w->loop == loop;
}

void node_loop_add_turn_end(struct node_loop *loop, struct node_hook *h)
{
    struct node_hook **at = &loop->hooks;
    while (*at)
        at = &(*at)->next;
    h->next = NULL;
    *at = h;
}

void world_turn_end(struct node_loop *loop)
{
    for (struct node_hook *h = loop->hooks; h; h = h->next)
        h->run(h);
}

struct posted {
    struct node_loop *loop;
    struct node_task *task;
};

static void run_task(void *data)
{
    struct node_task *t = data;
    t->run(t);
}

void world_task_event(struct world *w, struct world_event *e)
{
    struct posted p = *(struct posted *)e->data;
    world_release(w, e->data);
    world_mark(w, e->node->host, "task", p.loop->name, 0, 0);
    (void)world_in_context(w, e->node, p.loop, run_task, p.task);
}

void node_loop_post(struct node_loop *loop, struct node_task *t)
{
    struct world *w = loop->node->w;
    struct posted *p = world_alloc(w, sizeof *p);
    mono_us at = w->now + world_between(w, 0, w->times.post_us_max);
    if (at < loop->last_post)
        at = loop->last_post;
    loop->last_post = at;
    *p = (struct posted){loop, t};
    // A job hangs after its posts: other threads see that they are on their way, and would rely on them.
    mono_us until = w->job_until;
    w->job_until = until == WORLD_NEVER ? w->now : until;
    // So does a loop that an append blocks. A later post of another thread must not overtake this one.
    struct node_loop *poster = w->loop;
    if (w->disks != WORLD_JOBS_WAIT && poster) {
        w->loop = NULL;
        w->job_until = w->now;
    }
    world_schedule(w, at, EVENT_TASK, loop->node, loop, p);
    w->loop = poster;
    w->job_until = until;
}

// A simulated loop never sleeps.
void node_loop_queue(struct node_loop *loop, struct node_task *t)
{
    node_loop_post(loop, t);
}

void node_loop_wake(struct node_loop *loop) {}

// ---- timers -----------------------------------------------------------------------------------------------
// A running timer points at its shot (in `next`), and the shot at it; a stopped one leaves its shot empty.
struct timer_shot {
    struct node_loop *loop;
    struct node_timer *t; // NULL: stopped or started anew
    mono_us due;          // by the host's clock
};

static void run_timer(void *data)
{
    struct node_timer *t = data;
    t->fire(t);
}

void world_timer_event(struct world *w, struct world_event *e)
{
    struct timer_shot *s = e->data;
    struct node_timer *t = s->t;
    struct node_loop *loop = s->loop;
    if (t && world_host_mono(e->node->host) < s->due) { // its clock was slowed down meanwhile
        world_schedule(w, world_until(e->node->host, s->due), EVENT_TIMER, e->node, loop, s);
        return;
    }
    world_release(w, s);
    if (!t)
        return;
    t->prev_link = NULL;
    t->next = NULL;
    world_mark(w, e->node->host, "timer", loop->name, 0, 0);
    (void)world_in_context(w, e->node, loop, run_timer, t);
}

void node_timer_start(struct node_loop *loop, struct node_timer *t, uint64_t after_ms)
{
    struct world *w = loop->node->w;
    node_timer_stop(loop, t);
    struct timer_shot *s = world_alloc(w, sizeof *s);
    *s = (struct timer_shot){loop, t, world_host_mono(loop->node->host) + after_ms * 1000};
    t->prev_link = &t->next;
    t->next = (struct node_timer *)(void *)s;
    mono_us at = world_until(loop->node->host, s->due) + world_between(w, 0, 50);
    world_schedule(w, at, EVENT_TIMER, loop->node, loop, s);
}

void node_timer_stop(struct node_loop *loop, struct node_timer *t)
{
    (void)loop;
    if (!t->prev_link)
        return;
    ((struct timer_shot *)(void *)t->next)->t = NULL;
    t->prev_link = NULL;
    t->next = NULL;
}

// ---- pools ------------------------------------------------------------------------------------------------
struct node_pool *node_pool_create(struct node *n, const char *name, unsigned threads)
{
    struct node_pool *p = mem_zalloc(sizeof *p);
    (void)snprintf(p->name, sizeof p->name, "%s", name);
    p->node = n;
    p->threads = threads < 8 ? threads : 8;
    p->next = n->pools;
    n->pools = p;
    return p;
}

// A job whose calls take no time does not pause either.
void node_job_pause(struct node *n, mono_us us)
{
    struct world *w = n->w;
    if (w->job_until != 0 && w->job_until != WORLD_NEVER)
        w->job_until = world_leaves_at(w) + us;
}

void node_run_parallel(struct node *n, const char *name, unsigned count,
                       void (*work)(void *data, unsigned index), void *data)
{
    for (unsigned i = 0; i < count; i++)
        work(data, i);
}

static void run_work(void *data)
{
    struct node_job *j = data;
    j->work(j);
}

static void run_done(void *data)
{
    struct node_job *j = data;
    j->done(j);
}

struct queued_job {
    struct node_pool *pool;
    struct node_job *job;
    unsigned thread;
};

void world_done_event(struct world *w, struct world_event *e)
{
    struct queued_job q = *(struct queued_job *)e->data;
    world_release(w, e->data);
    e->node->jobs--;
    world_mark(w, e->node->host, "done", q.pool->name, 0, 0);
    (void)world_in_context(w, e->node, e->loop, run_done, q.job);
}

bool world_prolong_job(struct world *w, mono_us us, mono_us max_us)
{
    w->job_extra_us = w->job_extra_us + us < max_us ? w->job_extra_us + us : max_us;
    return w->loop == NULL;
}

bool world_job_must_wait(const struct world_event *e)
{
    const struct queued_job *q = e->data;
    return e->node->w->disks == WORLD_JOBS_WAIT ? e->node->host->stuck : q->pool->busy == q->pool->threads;
}

void world_free_event(struct world *w, struct world_event *e)
{
    struct node_pool *pool = e->data;
    e->node->jobs--;
    if (pool->busy-- == pool->threads)
        world_release_held(e->node);
}

// The thread is free, and the loop hears of the job, when its calls have returned.
static void run_waiting_work(void *data)
{
    const struct queued_job *q = data;
    struct node *n = q->pool->node;
    struct world *w = n->w;
    struct node_loop *loop = q->job->done ? q->job->loop : NULL;
    w->job_until = w->now;
    q->job->work(q->job);
    q->pool->busy++;
    world_schedule(w, w->now, EVENT_FREE, n, NULL, q->pool);
    if (!loop)
        return;
    struct queued_job *done = world_alloc(w, sizeof *done);
    *done = *q;
    n->jobs++;
    world_schedule(w, loop->last_post, EVENT_DONE, n, loop, done);
}

void world_job_event(struct world *w, struct world_event *e)
{
    struct queued_job *q = e->data;
    struct node_loop *loop = q->job->loop;
    bool has_done = q->job->done != NULL;
    world_mark(w, e->node->host, "job", q->pool->name, 0, 0);
    if (w->disks != WORLD_JOBS_WAIT) {
        (void)world_in_context(w, e->node, NULL, run_waiting_work, q);
        world_release(w, q);
        return;
    }
    w->job_extra_us = 0;
    bool alive = world_in_context(w, e->node, NULL, run_work, q->job);
    if (alive)
        q->pool->free_at[q->thread] += w->job_extra_us;
    if (!alive || !has_done) {
        e->node->jobs--;
        world_release(w, q);
        return;
    }
    mono_us at = w->now + world_between(w, 1, 5 + w->times.post_us_max);
    if (at < loop->last_post)
        at = loop->last_post;
    loop->last_post = at;
    world_schedule(w, at + w->job_extra_us, EVENT_DONE, e->node, loop, q);
}

bool world_host_has_backlog(struct world_host *h, const char *pool_name, mono_us since)
{
    for (const struct node_pool *p = h->node ? h->node->pools : NULL; p; p = p->next) {
        bool has_backlog = strcmp(p->name, pool_name) == 0 && p->queued_since <= since;
        for (unsigned i = 0; i < p->threads; i++)
            has_backlog = has_backlog && p->free_at[i] > h->w->now;
        if (has_backlog)
            return true;
    }
    return false;
}

void node_pool_run(struct node_pool *pool, struct node_job *j)
{
    struct world *w = pool->node->w;
    struct queued_job *q = world_alloc(w, sizeof *q);
    unsigned best = 0;
    for (unsigned i = 1; i < pool->threads; i++) {
        if (pool->free_at[i] < pool->free_at[best])
            best = i;
    }
    mono_us start = pool->free_at[best] > w->now ? pool->free_at[best] : w->now;
    mono_us took = w->disks == WORLD_JOBS_WAIT ? world_job_us(pool->node->host, start) : w->times.post_us_max;
    pool->free_at[best] = start + took;
    if (start == w->now)
        pool->queued_since = w->now;
    *q = (struct queued_job){pool, j, best};
    pool->node->jobs++;
    world_schedule(w, start + took, EVENT_JOB, pool->node, NULL, q);
}
