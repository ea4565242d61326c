// SPDX-License-Identifier: Apache-2.0
// Notices a hung disk or loop from a thread of its own, and moves the node's work elsewhere.
//
// Every tick it reads the ages of the calls on each directory and posts a probe to each loop.
// - Heartbeats carry what it has measured, and the controller demotes a hung directory or a stalled node.
// - The node is stalled while a loop is blocked, or it cannot do without the hung directory. stall_step_of
//   says what the broker then does by itself, until the disk or loop responds again.
// - A hung directory goes offline only if that frees the others, or after a long time. Once it responds, the
//   node restarts in its process to open it again.
// - A metadata directory that does not respond gives its controller an election penalty (liveness/reach.h).
#ifndef KRAFT_SERVER_WATCHDOG_H
#define KRAFT_SERVER_WATCHDOG_H

#include "core/protocol/gen/pace_report.h"
#include "core/server/scheduler/stall_rules.h"

struct server;

// Comes before the server's first use of the disk, which must all go through watchdog_fs.
struct watchdog *watchdog_create(struct server *s);
struct vfs *watchdog_fs(struct watchdog *w);
void watchdog_start(struct watchdog *w);      // once the server's loops have been given their first task
void watchdog_stop(struct watchdog *w);       // any thread; once
void watchdog_end_timing(struct watchdog *w); // after the node has ended, before any further use of the disk
void watchdog_free(struct watchdog *w);       // after the loops and pools have ended

// Any thread.
enum stall_level watchdog_level(const struct watchdog *w);
bool watchdog_turns_away(const struct watchdog *w);
void watchdog_report(const struct watchdog *w,
                     struct kp_pace_report *report); // fills in the node's own figures
void watchdog_note_demotion(struct watchdog *w, enum kp_demotion demotion);

#endif
