// SPDX-License-Identifier: Apache-2.0
// Notices a hung disk or loop from a thread of its own, and moves the node's work elsewhere.
//
// Every tick it reads the ages of the calls on each directory and posts a probe to each loop.
// - A hung log directory goes offline if the broker has another one and its metadata is elsewhere.
// - Otherwise the node is stalled, and so it is while a loop is blocked. A broker that shares an ISR then
//   asks to be fenced and turns its clients away. All this ends when the disk or loop responds again.
// - A metadata directory that does not respond is a handicap for its controller (link/reach.h).
#ifndef KRAFT_SERVER_WATCHDOG_H
#define KRAFT_SERVER_WATCHDOG_H

#include "core/server/scheduler/stall_rules.h"

struct server;

// Comes before the server's first use of the disk, which must all go through watchdog_fs.
struct watchdog *watchdog_create(struct server *s);
struct vfs *watchdog_fs(struct watchdog *w);
void watchdog_start(struct watchdog *w); // once the server's loops have been given their first task
void watchdog_stop(struct watchdog *w);  // any thread; once
void watchdog_free(struct watchdog *w);  // after the loops and pools have ended

// Any thread.
enum stall_level watchdog_level(const struct watchdog *w);
bool watchdog_wants_fence(const struct watchdog *w);

#endif
