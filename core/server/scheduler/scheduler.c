// SPDX-License-Identifier: Apache-2.0
// The states of background tasks. Other threads only queue a task; every other change is made by the loop.
#include "core/server/scheduler/scheduler.h"

#include "core/base/backoff.h"
#include "core/base/lock_rank.h"
#include "core/server/scheduler/throttle.h"

#define TO(state) (1U << TASK_##state)

static const unsigned allowed_moves[] = {
    [TASK_IDLE] = TO(QUEUED) | TO(PAUSED),
    [TASK_QUEUED] = TO(RUNNING),
    [TASK_RUNNING] = TO(IDLE) | TO(QUEUED) | TO(RESTING) | TO(WAITING) | TO(PAUSED),
    [TASK_RESTING] = TO(RUNNING),
    [TASK_WAITING] = TO(RUNNING),
    [TASK_PAUSED] = TO(QUEUED),
};

static bool has_slot(const struct task *t)
{
    return (1U << t->state) & (TO(RUNNING) | TO(RESTING) | TO(WAITING));
}

// Keeps the lists and the count of slots in step with the state.
static void move_locked(struct task *t, enum task_state to)
{
    MUST_HOLD(&t->class->scheduler->lock);
    MUST(allowed_moves[t->state] & (1U << to));
    struct task_class *c = t->class;
    if (t->state == TASK_IDLE)
        list_add_tail(&c->scheduler->tasks, &t->link);
    list_remove(&t->queue_link);
    c->slots_used -= has_slot(t);
    t->state = to;
    c->slots_used += has_slot(t);
    t->repeat &= has_slot(t);
    if (to == TASK_QUEUED)
        list_add_tail(&c->queue, &t->queue_link);
    if (to == TASK_IDLE)
        list_remove(&t->link);
}

static void move(struct task *t, enum task_state to)
{
    mutex_lock(&t->class->scheduler->lock);
    move_locked(t, to);
    mutex_unlock(&t->class->scheduler->lock);
}

// ---- on the loop ----------------------------------------------------------------------------------------

static void timer_cb(struct node_timer *timer);

static void start_timer(struct task *t, uint64_t ms)
{
    t->timer.fire = timer_cb;
    node_timer_start(t->class->scheduler->loop, &t->timer, ms);
}

static void give_up_slot(struct task *t, struct task_next next)
{
    struct task_class *c = t->class;
    if (next.outcome == TASK_DONE)
        t->failures = 0;
    if (next.outcome == TASK_RETRY)
        next.pause_ms = backoff_ms(c->retry_ms_first, c->retry_ms_max, ++t->failures);
    enum task_state to = next.pause_ms > 0 ? TASK_PAUSED : TASK_QUEUED;
    mutex_lock(&c->scheduler->lock);
    if (t->repeat)
        to = TASK_QUEUED;
    else if (next.outcome == TASK_DONE)
        to = TASK_IDLE;
    move_locked(t, to);
    mutex_unlock(&c->scheduler->lock);
    if (to == TASK_PAUSED)
        start_timer(t, next.pause_ms);
    if (to == TASK_IDLE && c->release)
        c->release(t);
}

static void step_work(struct node_job *job)
{
    struct task *t = LIST_ENTRY(job, struct task, job);
    t->next = t->class->step(t);
}

static void step_done(struct node_job *job);

static bool steps_at_once(struct task_next next)
{
    return next.outcome == TASK_AGAIN && next.rest_ms == 0;
}

// Does what `next` asks of a running task, which may be gone afterwards.
static void proceed(struct task *t, struct task_next next)
{
    struct task_class *c = t->class;
    struct node_loop *loop = c->scheduler->loop;
    if (steps_at_once(next) && c->prepare)
        next = c->prepare(t);
    if (steps_at_once(next) && c->throttle)
        next.rest_ms = (uint64_t)throttle_ask(c->throttle, node_now(loop)).wait_ms;
    if (steps_at_once(next)) {
        t->job = (struct node_job){.work = step_work, .done = step_done, .loop = loop};
        node_pool_run(c->pool, &t->job);
    } else if (next.rest_ms > 0) {
        move(t, TASK_RESTING);
        start_timer(t, next.rest_ms);
        t->next = next;
        t->next.rest_ms = 0;
    } else if (next.outcome == TASK_WAIT) {
        move(t, TASK_WAITING);
        if (c->wait)
            c->wait(t);
    } else {
        give_up_slot(t, next);
    }
}

static void fill_slots(struct task_class *c)
{
    struct scheduler *s = c->scheduler;
    mutex_lock(&s->lock);
    while (!s->stopped && c->slots_used < c->slots && !list_is_empty(&c->queue)) {
        struct task *t = LIST_ENTRY(list_first(&c->queue), struct task, queue_link);
        move_locked(t, TASK_RUNNING);
        mutex_unlock(&s->lock);
        node_timer_stop(s->loop, &t->timer); // of a pause that a wake has ended
        proceed(t, task_next(TASK_AGAIN));
        mutex_lock(&s->lock);
    }
    mutex_unlock(&s->lock);
}

static void step_done(struct node_job *job)
{
    struct task *t = LIST_ENTRY(job, struct task, job);
    struct task_class *c = t->class;
    if (c->scheduler->stopped)
        return;
    if (c->throttle)
        throttle_charge(c->throttle, (int64_t)t->next.cost);
    proceed(t, c->finish ? c->finish(t, t->next) : t->next);
    fill_slots(c);
}

static void timer_cb(struct node_timer *timer)
{
    struct task *t = LIST_ENTRY(timer, struct task, timer);
    struct task_class *c = t->class;
    mutex_lock(&c->scheduler->lock);
    enum task_state was = t->state;
    if (was != TASK_QUEUED)
        move_locked(t, was == TASK_RESTING ? TASK_RUNNING : TASK_QUEUED);
    mutex_unlock(&c->scheduler->lock);
    if (was == TASK_RESTING)
        proceed(t, t->next);
    fill_slots(c);
}

void task_resume(struct task *t, struct task_next next)
{
    struct task_class *c = t->class;
    MUST(task_state(t) == TASK_WAITING);
    if (c->scheduler->stopped)
        return;
    move(t, TASK_RUNNING);
    proceed(t, next);
    fill_slots(c);
}

void task_wake_after(struct task_class *c, struct task *t, uint64_t pause_ms)
{
    MUST(task_state(t) == TASK_IDLE);
    t->class = c;
    move(t, TASK_PAUSED);
    if (!c->scheduler->stopped)
        start_timer(t, pause_ms);
}

static void dispatch_cb(struct node_task *posted)
{
    struct task_class *c = LIST_ENTRY(posted, struct task_class, dispatch);
    mutex_lock(&c->scheduler->lock);
    c->posted = false;
    mutex_unlock(&c->scheduler->lock);
    fill_slots(c);
}

// ---- any thread -----------------------------------------------------------------------------------------

// Without a free slot there is no need: the loop looks at the queue whenever a task gives one up.
static void post_dispatch_locked(struct task_class *c)
{
    MUST_HOLD(&c->scheduler->lock);
    if (c->posted || c->scheduler->stopped || c->slots_used >= c->slots || list_is_empty(&c->queue))
        return;
    c->posted = true;
    node_loop_post(c->scheduler->loop, &c->dispatch);
}

void task_wake(struct task_class *c, struct task *t)
{
    mutex_lock(&c->scheduler->lock);
    if (!t->class)
        t->class = c;
    MUST(t->class == c);
    if (has_slot(t))
        t->repeat = true;
    else if (t->state != TASK_QUEUED)
        move_locked(t, TASK_QUEUED);
    post_dispatch_locked(c);
    mutex_unlock(&c->scheduler->lock);
}

enum task_state task_state(struct task *t)
{
    if (!t->class)
        return TASK_IDLE;
    mutex_lock(&t->class->scheduler->lock);
    enum task_state state = t->state;
    mutex_unlock(&t->class->scheduler->lock);
    return state;
}

void task_class_init(struct task_class *c, struct scheduler *s, struct task_class spec)
{
    *c = spec;
    c->slots = spec.slots > 0 ? spec.slots : 1;
    c->scheduler = s;
    c->dispatch.run = dispatch_cb;
    list_init(&c->queue);
}

void task_class_set_slots(struct task_class *c, unsigned slots)
{
    mutex_lock(&c->scheduler->lock);
    c->slots = slots;
    post_dispatch_locked(c);
    mutex_unlock(&c->scheduler->lock);
}

bool task_class_has_room(struct task_class *c)
{
    mutex_lock(&c->scheduler->lock);
    bool room = c->slots_used < c->slots && list_is_empty(&c->queue);
    mutex_unlock(&c->scheduler->lock);
    return room;
}

// ---- life -----------------------------------------------------------------------------------------------

void scheduler_init(struct scheduler *s, struct node_loop *loop)
{
    *s = (struct scheduler){.loop = loop};
    mutex_init(&s->lock, LOCK_SCHEDULER);
    list_init(&s->tasks);
}

void scheduler_stop(struct scheduler *s)
{
    mutex_lock(&s->lock);
    s->stopped = true;
    LIST_FOR_EACH(node, &s->tasks)
    {
        node_timer_stop(s->loop, &LIST_ENTRY(node, struct task, link)->timer);
    }
    mutex_unlock(&s->lock);
}

bool scheduler_is_stopped(struct scheduler *s)
{
    mutex_lock(&s->lock);
    bool stopped = s->stopped;
    mutex_unlock(&s->lock);
    return stopped;
}

void scheduler_fini(struct scheduler *s)
{
    while (!list_is_empty(&s->tasks)) {
        struct task *t = LIST_ENTRY(list_pop(&s->tasks), struct task, link);
        if (t->class->release)
            t->class->release(t);
    }
    mutex_fini(&s->lock);
}
