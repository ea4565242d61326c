// SPDX-License-Identifier: Apache-2.0
// Runs the autopilot (core/controller/autopilot.h) on the active controller. All on the controller loop.
#ifndef KRAFT_SERVER_AUTOPILOT_HOST_H
#define KRAFT_SERVER_AUTOPILOT_HOST_H

#include "core/controller/autopilot.h"
#include "core/server/active/controller_node.h"

// The replacement of a voter whose directory is gone (voter_replacement.c).
struct voter_replacement {
    node_id id;            // of the voter that an observer could replace
    struct uuid directory; // of that observer; zero: there is none
    time_ms last_answer;   // of the voter, when the wait began
    int64_t since;         // when that was, on the autopilot's clock
    int64_t next_look;     // the same clock
    bool busy;             // a record or a change of the quorum is under way
};

struct autopilot_host {
    struct controller_node *node;
    struct node_pool *pool;
    struct autopilot_settings settings; // as of the last tick
    struct autopilot_watch watch;
    leader_epoch term;                  // in which the watch was started
    int64_t next_decision;              // on its clock
    struct autopilot_decision *running; // on the pool; NULL none
    leader_epoch running_term;          // in which that began
    struct node_job job;
    struct autopilot_decision *last; // NULL before the first of this term
    bool applying;                   // its operation is queued or in flight
    struct voter_replacement voter;
};

struct autopilot_host *autopilot_host_create(struct controller_node *cn);
void autopilot_host_free(struct autopilot_host *h); // after the loops and pools have ended
// Of an active controller, with the settings and times of its term.
struct autopilot_host *autopilot_host_of(struct controller_node *cn);
void autopilot_host_tick(struct controller_node *cn);
// Queues the note of the unclean elections among `records` as the next operation.
void autopilot_host_note_elections(struct controller_node *cn, const struct image *after,
                                   const struct record_list *records);

void voter_replacement_step(struct autopilot_host *h);

#endif
