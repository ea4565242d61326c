// SPDX-License-Identifier: Apache-2.0
// Runs background work: tasks whose steps block, and so run on a pool, while a loop paces them.
//
//   idle --wake--> queued --a free slot--> running --DONE--> idle
//                    ^                     | | | '--AGAIN--> running
//                    |                     | | '--WAIT--> waiting --task_resume--> running
//                    |                     | '--a rest, or the throttle--> resting --timer--> running
//                    '--timer or wake-- paused <--LATER or RETRY
//
// Waking. Any thread may wake a task. That ends a pause, does nothing in the queue, and makes a task that has
//   a slot run once more after it has given the slot up.
// Pacing. A task has one of its class's slots while it runs, waits or rests. The others queue in order. No
//   step begins while the class's throttle is in debt.
// Retrying. RETRY pauses a task by its class's backoff. DONE resets the backoff.
// Stopping. No step begins after scheduler_stop, and the result of a running one is dropped. scheduler_fini
//   releases every task that is not idle.
#ifndef KRAFT_SERVER_SCHEDULER_H
#define KRAFT_SERVER_SCHEDULER_H

#include "core/base/list.h"
#include "core/base/mutex.h"
#include "core/base/node.h"

enum task_outcome {
    TASK_DONE,  // nothing is left to do
    TASK_AGAIN, // keep the slot and take a step
    TASK_WAIT,  // keep the slot until task_resume
    TASK_LATER, // give up the slot, and queue again after `pause_ms`
    TASK_RETRY, // the same after the backoff
};

struct task_next {
    enum task_outcome outcome;
    uint64_t pause_ms; // of TASK_LATER
    uint64_t rest_ms;  // first keep the slot unused for this long
    uint64_t cost;     // bytes to charge to the throttle
};

static inline struct task_next task_next(enum task_outcome outcome)
{
    return (struct task_next){.outcome = outcome};
}
static inline struct task_next task_later(uint64_t pause_ms)
{
    return (struct task_next){.outcome = TASK_LATER, .pause_ms = pause_ms};
}

enum task_state { TASK_IDLE, TASK_QUEUED, TASK_RUNNING, TASK_RESTING, TASK_WAITING, TASK_PAUSED };

// Embed it, zeroed. The fields are the scheduler's, but a step may read `failures`, and zero it after
// progress.
struct task {
    struct task_class *class;
    enum task_state state;
    bool repeat;       // it was woken while it had a slot
    uint32_t failures; // TASK_RETRY outcomes since it was idle
    struct task_next next;
    struct list_node link;       // in the scheduler's `tasks`, unless idle
    struct list_node queue_link; // in the class's `queue`
    struct node_job job;
    struct node_timer timer;
};

// Tasks of one kind. Each callback may be NULL, and none is called with a lock held.
struct task_class {
    // On the loop, before each step. Any outcome but TASK_AGAIN replaces the step.
    struct task_next (*prepare)(struct task *t);
    struct task_next (*step)(struct task *t); // on the pool
    // On the loop, after each step. Its result replaces the step's.
    struct task_next (*finish)(struct task *t, struct task_next next);
    void (*wait)(struct task *t);    // on the loop, after TASK_WAIT: begins what ends in task_resume
    void (*release)(struct task *t); // the task has become idle, and may be freed
    struct node_pool *pool;
    unsigned slots;            // tasks at a time; 0 in task_class_init means 1
    struct throttle *throttle; // NULL: no limit
    uint32_t retry_ms_first, retry_ms_max;

    // The rest is the scheduler's.
    struct scheduler *scheduler;
    struct list queue;
    unsigned slots_used;
    struct node_task dispatch; // posted to the loop while `posted`
    bool posted;
};

struct scheduler {
    struct node_loop *loop;
    struct mutex lock; // guards the rest, the queues of the classes and the states of the tasks
    struct list tasks;
    bool stopped;
};

void scheduler_init(struct scheduler *s, struct node_loop *loop);
void scheduler_stop(struct scheduler *s);       // on the loop
bool scheduler_is_stopped(struct scheduler *s); // any thread; lets a long step end early
void scheduler_fini(
    struct scheduler *s); // after the loops and pools have ended, before the classes are freed

// `spec` has the fields above `scheduler`.
void task_class_init(struct task_class *c, struct scheduler *s, struct task_class spec);
void task_class_set_slots(struct task_class *c, unsigned slots); // on the loop; 0 starts no further task
bool task_class_has_room(struct task_class *c);                  // a new task would start at once

// Any thread, and under a partition's lock too. The caller must know that `release` is not freeing the task.
void task_wake(struct task_class *c, struct task *t);
enum task_state task_state(struct task *t);

// On the loop.
void task_wake_after(struct task_class *c, struct task *t, uint64_t pause_ms); // of an idle task
void task_resume(struct task *t, struct task_next next);                       // of a waiting one

#endif
