// SPDX-License-Identifier: Apache-2.0
// Decides from the ages of disk calls and loop probes whether a node is stalled. All times are in ticks.
#ifndef KRAFT_SERVER_STALL_RULES_H
#define KRAFT_SERVER_STALL_RULES_H

#include "core/protocol/kraft_tags.h"
#include "storage/vfs_watch.h"

// Ordered by severity.
enum stall_level {
    STALL_NONE,
    STALL_SUSPECTED, // past the quick limit, with two signs that agree
    STALL_HUNG,      // past kraft.log.dir.stall.timeout.ms
};

struct stall_limits {
    uint32_t tick_ms; // length of a tick
    uint32_t quick;   // for STALL_SUSPECTED; at most `hung`
    uint32_t hung;    // for STALL_HUNG
};

// `silence_ms` scales the quick limit; with 0 there is none.
struct stall_limits stall_limits_of(int64_t timeout_ms, uint32_t silence_ms);
// Whether a call has lasted long enough to ask the disk for a sign of life (vfs_watch_check).
bool stall_wants_check(const struct vfs_watch_ages *dir);
// Whether the disk has left that check unanswered for just as long.
bool stall_has_late_check(const struct vfs_watch_ages *dir);
// Whether a call that a working disk finishes soon has passed the quick limit.
bool stall_has_late_call(const struct stall_limits *limits, const struct vfs_watch_ages *dir);
enum stall_level stall_of_dir(const struct stall_limits *limits, const struct vfs_watch_ages *dir);
// `late_call`: stall_has_late_call holds for some directory. Without that the loop may only be busy.
enum stall_level stall_of_loop(const struct stall_limits *limits, uint32_t probe_age, bool late_call);
// The longest call of a tick, including those that go on.
uint32_t stall_longest_call_ms(const struct stall_limits *limits, const struct vfs_watch_ages *dir);

// What a stalled broker does by itself. Each step includes the one before.
enum stall_step {
    STALL_WAITS,      // it serves what it can
    STALL_TURNS_AWAY, // it closes its connections, and refuses new ones
    STALL_ASKS_FENCE,
};

struct stall_facts {
    enum stall_level level;
    bool blocks_requests;      // a data loop or the broker loop is blocked
    enum kp_demotion demotion; // by the last heartbeat's response
    int32_t smallest_isr;      // of those that it shares with another broker; 0 none
    bool awaits_verdict;       // the controller has had no time to demote it
};
enum stall_step stall_step_of(const struct stall_facts *f);

#endif
