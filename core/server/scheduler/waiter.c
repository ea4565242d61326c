// SPDX-License-Identifier: Apache-2.0
// A loop's stack of woken waiters, and how other threads tell the loop about it.
#include "core/server/scheduler/waiter.h"

static void tell(struct wake_queue *q)
{
    // On its own loop the end of the turn takes care of it.
    if (node_loop_is_current(q->loop)) {
        q->woken_here = true;
    } else if (!atomic_exchange(&q->posted, true)) {
        node_loop_post(q->loop, &q->task);
    }
}

void waiter_push(struct waiter *w, struct wake_list *wl)
{
    if (atomic_exchange_explicit(&w->pushed, true, memory_order_acq_rel)) {
        return;
    }
    struct wake_queue *q = w->home;
    struct waiter *head = atomic_load_explicit(&q->stack, memory_order_relaxed);
    do {
        w->next = head;
    } while (!atomic_compare_exchange_weak_explicit(&q->stack, &head, w, memory_order_acq_rel,
                                                    memory_order_relaxed));
    for (unsigned i = 0; i < wl->count; i++) {
        if (wl->queues[i] == q) {
            return;
        }
    }
    if (wl->count == WAKE_QUEUES_MAX) {
        tell(q); // more loops than the list holds: it waits for the lock there, if it comes so soon
        return;
    }
    wl->queues[wl->count++] = q;
}

void wake_list_send(struct wake_list *wl)
{
    for (unsigned i = 0; i < wl->count; i++) {
        tell(wl->queues[i]);
    }
    wl->count = 0;
}

void wake_queue_run(struct wake_queue *q)
{
    struct waiter *w = atomic_exchange_explicit(&q->stack, NULL, memory_order_acq_rel);
    struct waiter *in_order = NULL; // the stack has the youngest first
    while (w != NULL) {
        struct waiter *next = w->next;
        w->next = in_order;
        in_order = w;
        w = next;
    }
    while (in_order != NULL) {
        w = in_order;
        in_order = w->next;
        w->next = NULL;
        atomic_store_explicit(&w->pushed, false, memory_order_release);
        w->wake(w); // may free itself; the others stay in our list
    }
}

static void task_cb(struct node_task *t)
{
    atomic_store(&LIST_ENTRY(t, struct wake_queue, task)->posted, false); // the end of this turn runs them
}

void wake_queue_init(struct wake_queue *q, struct node_loop *loop)
{
    *q = (struct wake_queue){.loop = loop, .task.run = task_cb};
}
