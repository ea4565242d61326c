// SPDX-License-Identifier: Apache-2.0
// The handshake between a thread that may block on a disk and its watchdog.
#include "core/server/scheduler/stall_guard.h"

#include <stddef.h>

void stall_guard_enter(struct stall_guard *g, struct log_dir *dir)
{
    if (g != NULL) {
        mutex_lock(&g->lock);
        g->dir = dir;
        g->ticks = 0;
        mutex_unlock(&g->lock);
    }
}

bool stall_guard_leave(struct stall_guard *g)
{
    if (g == NULL) {
        return true;
    }
    mutex_lock(&g->lock);
    g->dir = NULL;
    bool in_charge = !g->abandoned;
    mutex_unlock(&g->lock);
    return in_charge;
}

struct log_dir *stall_guard_tick(struct stall_guard *g, unsigned ticks_max)
{
    mutex_lock(&g->lock);
    struct log_dir *stalled = g->dir != NULL && ++g->ticks > ticks_max ? g->dir : NULL;
    g->abandoned |= stalled != NULL;
    mutex_unlock(&g->lock);
    return stalled;
}

struct log_dir *stall_guard_lingers(struct stall_guard *g)
{
    mutex_lock(&g->lock);
    struct log_dir *dir = ++g->ticks > 1 ? g->dir : NULL;
    mutex_unlock(&g->lock);
    return dir;
}

bool stall_guard_give_up(struct stall_guard *g, const struct log_dir *dir)
{
    mutex_lock(&g->lock);
    bool there = g->dir == dir;
    g->abandoned |= there;
    mutex_unlock(&g->lock);
    return there;
}
