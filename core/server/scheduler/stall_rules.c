// SPDX-License-Identifier: Apache-2.0
// The limits that tell a hung disk or loop from a slow one.
#include "core/server/scheduler/stall_rules.h"

#define TICK_MS_MAX 500
#define TICKS_PER_QUICK 10  // a stall is noticed at most this fraction of the quick limit late
#define QUICK_SILENCES 20   // a disk gets far longer than a peer: 5 s by default
#define TIMEOUT_PER_QUICK 6 // raising the timeout raises the quick limit too
#define BULK_TIMEOUTS 4     // a sync may last this many timeouts while the disk answers checks
#define CHECK_AFTER_TICKS 2
#define TIMEOUT_MS_MAX INT32_MAX // keeps the counts of ticks in range

struct stall_limits stall_limits_of(int64_t timeout_ms, uint32_t silence_ms)
{
    int64_t hung_ms = timeout_ms < TIMEOUT_MS_MAX ? timeout_ms : TIMEOUT_MS_MAX;
    int64_t quick_ms = (int64_t)silence_ms * QUICK_SILENCES;
    if (quick_ms < hung_ms / TIMEOUT_PER_QUICK)
        quick_ms = hung_ms / TIMEOUT_PER_QUICK;
    if (quick_ms > hung_ms || silence_ms == 0)
        quick_ms = hung_ms;
    int64_t tick_ms = (quick_ms + TICKS_PER_QUICK - 1) / TICKS_PER_QUICK;
    tick_ms = tick_ms < TICK_MS_MAX ? tick_ms : TICK_MS_MAX;
    return (struct stall_limits){.tick_ms = (uint32_t)tick_ms,
                                 .quick = (uint32_t)((quick_ms + tick_ms - 1) / tick_ms),
                                 .hung = (uint32_t)((hung_ms + tick_ms - 1) / tick_ms)};
}

bool stall_wants_check(const struct vfs_watch_ages *dir)
{
    return dir->ticks[VFS_WATCH_SMALL] >= CHECK_AFTER_TICKS ||
           dir->ticks[VFS_WATCH_BULK] >= CHECK_AFTER_TICKS;
}

bool stall_has_late_check(const struct vfs_watch_ages *dir)
{
    return dir->ticks[VFS_WATCH_CHECK] >= CHECK_AFTER_TICKS;
}

bool stall_has_late_call(const struct stall_limits *limits, const struct vfs_watch_ages *dir)
{
    return dir->ticks[VFS_WATCH_SMALL] >= limits->quick || dir->ticks[VFS_WATCH_CHECK] >= limits->quick;
}

enum stall_level stall_of_dir(const struct stall_limits *limits, const struct vfs_watch_ages *dir)
{
    if (dir->ticks[VFS_WATCH_SMALL] >= limits->hung || dir->ticks[VFS_WATCH_CHECK] >= limits->hung ||
        dir->ticks[VFS_WATCH_BULK] / BULK_TIMEOUTS >= limits->hung)
        return STALL_HUNG;
    return dir->ticks[VFS_WATCH_CHECK] >= limits->quick ? STALL_SUSPECTED : STALL_NONE;
}

enum stall_level stall_of_loop(const struct stall_limits *limits, uint32_t probe_age, bool late_call)
{
    if (probe_age >= limits->hung)
        return STALL_HUNG;
    return late_call && probe_age >= limits->quick ? STALL_SUSPECTED : STALL_NONE;
}

uint32_t stall_longest_call_ms(const struct stall_limits *limits, const struct vfs_watch_ages *dir)
{
    uint64_t longest = dir->longest_ms;
    for (int kind = 0; kind < VFS_WATCH_KINDS; kind++)
        if ((uint64_t)dir->ticks[kind] * limits->tick_ms > longest)
            longest = (uint64_t)dir->ticks[kind] * limits->tick_ms;
    return longest < INT32_MAX ? (uint32_t)longest : INT32_MAX;
}

// A controller that does not demote a stalled broker has found the others no better. A demoted replica stays
// in an ISR of two, which only a fencing frees from it.
// A client that is sent away before the leaders have moved comes back, and waits for the blocked loop again.
enum stall_step stall_step_of(const struct stall_facts *f)
{
    if (f->level == STALL_NONE || f->smallest_isr == 0 ||
        (f->demotion == KP_DEMOTION_NO && (!f->blocks_requests || f->awaits_verdict)))
        return STALL_WAITS;
    bool is_held = f->demotion == KP_DEMOTION_YES && f->smallest_isr == 2;
    return f->demotion == KP_DEMOTION_OFF || f->level == STALL_HUNG || is_held ? STALL_ASKS_FENCE
                                                                               : STALL_TURNS_AWAY;
}
