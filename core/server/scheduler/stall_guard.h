// SPDX-License-Identifier: Apache-2.0
// Lets a watchdog see which log directory a thread waits for, and give up on that thread.
#ifndef KRAFT_SERVER_STALL_GUARD_H
#define KRAFT_SERVER_STALL_GUARD_H

#include <stdbool.h>
#include "core/base/mutex.h"

struct log_dir;

struct stall_guard {
    struct mutex lock;   // guards the fields below
    struct log_dir *dir; // what the current step may block on; NULL between steps
    unsigned ticks;      // watchdog ticks during the current step
    bool abandoned;      // another thread has taken over
};

// The worker brackets each step that may block on `dir`, or on the lock of a partition in it. After a false
// from stall_guard_leave it must change nothing shared any more. A NULL guard watches nothing.
void stall_guard_enter(struct stall_guard *g, struct log_dir *dir);
bool stall_guard_leave(struct stall_guard *g);
// The watchdog's tick. If one step has lasted more than `ticks_max`, abandons the worker and returns the
// directory. Counting ticks instead of time keeps a paused process from blaming its disk.
struct log_dir *stall_guard_tick(struct stall_guard *g, unsigned ticks_max);
// A tick that abandons nobody. Returns the directory if the step was under way at the last tick too.
struct log_dir *stall_guard_lingers(struct stall_guard *g);
// Abandons the worker if its current step is on `dir`, and tells whether it did.
bool stall_guard_give_up(struct stall_guard *g, const struct log_dir *dir);

#endif
