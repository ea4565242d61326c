// SPDX-License-Identifier: Apache-2.0
// Something of one loop that waits for a partition: how any thread wakes it, once.
#ifndef KRAFT_SERVER_WAITER_H
#define KRAFT_SERVER_WAITER_H

#include <stdatomic.h>
#include "core/base/list.h"
#include "core/base/node.h"

// The woken waiters of one loop. Its owner calls wake_queue_run at the end of each turn.
struct wake_queue {
    struct node_loop *loop;
    struct waiter *_Atomic stack; // pushed by any thread
    struct node_task task;        // makes the loop take a turn
    atomic_bool posted;           // `task` is under way
    bool woken_here;              // the loop has woken one of its own waiters; the owner clears it
};

struct waiter {
    struct wake_queue *home; // of the loop that it lives on
    void (*wake)(
        struct waiter *w); // on that loop, once for each waiter_push that answered; `pushed` is clear again
    struct waiter *next;   // in the queue's stack
    atomic_bool pushed;    // it is in that list
};

// Loops that have to be told, collected under a partition's lock and told after it. A broker may have more:
// the rest is told at once.
#define WAKE_QUEUES_MAX 16
struct wake_list {
    struct wake_queue *queues[WAKE_QUEUES_MAX]; // each once
    unsigned count;                             // number of them
};

// Puts the waiter into its home's list of woken ones. Any thread, also under a partition's lock (which keeps
// the waiter alive).
void waiter_push(struct waiter *w, struct wake_list *wl);
// Tells the loops. Any thread, without locks.
void wake_list_send(struct wake_list *wl);

void wake_queue_init(struct wake_queue *q, struct node_loop *loop);
void wake_queue_run(struct wake_queue *q); // wakes the waiters in the order of their pushes

#endif
