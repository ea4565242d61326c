// SPDX-License-Identifier: Apache-2.0
// Examines one half of a node from time to time, for the metric and for the log.
#ifndef KRAFT_SERVER_PROBLEM_WATCH_H
#define KRAFT_SERVER_PROBLEM_WATCH_H

#include "core/health/survival.h"
#include "core/server/health/node_problems.h"
#include "core/server/health/standby_reporter.h"

#define PROBLEM_WATCH_MS 5000 // between two examinations, at least

// Embed it, zeroed. It has either `broker` or `controller`.
struct problem_watch {
    struct node_loop *loop;
    struct log_sink *log;
    struct broker *broker;
    struct controller_node *controller;
    struct standby_reporter reporter;   // with `controller`
    struct examination_request request; // the same
    struct node_timer timer;
    bool stopped;
    _Atomic int64_t counts[PROBLEMS];               // at the last examination; any thread may read them
    _Atomic enum survival_state survival[FAILURES]; // the same
};

// All on `loop`. A watch may be stopped before it was started, and more than once; it then stays stopped.
void problem_watch_broker(struct problem_watch *w, struct node_loop *loop, struct broker *b);
void problem_watch_controller(struct problem_watch *w, struct node_loop *loop, struct controller_node *cn,
                              struct controller_channel *channel, struct log_sink *log);
void problem_watch_note_leader(struct problem_watch *w); // a new active controller has no report yet
void problem_watch_stop(struct problem_watch *w);

#endif
