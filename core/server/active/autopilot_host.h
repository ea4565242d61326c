// SPDX-License-Identifier: Apache-2.0
// Runs the autopilot (core/autopilot/autopilot.h) on the active controller. All on the controller loop.
#ifndef KRAFT_SERVER_AUTOPILOT_HOST_H
#define KRAFT_SERVER_AUTOPILOT_HOST_H

#include "core/autopilot/autopilot.h"
#include "core/server/active/controller_node.h"

// A voter that is silent beside an observer with its id.
struct voter_silence {
    struct uuid successor; // the observer's directory; zero: there is none
    time_ms last_answer;   // of the voter, when the wait began
    int64_t since;         // when that was, on the autopilot's clock
};

// The replacement of voters whose directories are gone (voter_replacement.c).
struct voter_replacement {
    struct voter_silence silences[QUORUM_SERVERS_MAX]; // in the order of the quorum's members
    uint32_t turn;     // the node id that is looked at first; it moves on when a step fails
    int64_t next_look; // on the autopilot's clock
    bool busy;         // a record or a change of the quorum is under way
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
    struct autopilot_decision *last;    // NULL before the first of this term
    struct autopilot_decision *retired; // the one before it, until `disposal` has freed it
    struct node_job disposal;
    bool applying; // its operation is queued or in flight
    struct voter_replacement voter;
};

struct autopilot_host *autopilot_host_create(struct controller_node *cn);
void autopilot_host_free(struct autopilot_host *h); // after the loops and pools have ended
// Of an active controller, with the settings and times of its term.
struct autopilot_host *autopilot_host_of(struct controller_node *cn);
void autopilot_host_tick(struct controller_node *cn);

void voter_replacement_step(struct autopilot_host *h);
// Takes no step for so long, while an operator's command does; 0 ends that.
void voter_replacement_hold(struct autopilot_host *h, uint32_t ms);

#endif
