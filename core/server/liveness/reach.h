// SPDX-License-Identifier: Apache-2.0
// Which running nodes cannot connect to which, and what that makes of this node as the active controller.
//
// Every node answers the liveness check of every controller, over a connection that it has dialled. Requests
// and responses both carry a report, so two controllers hear from each other while either can dial.
//
// A controller concludes that a node cannot connect to it when that node owes it an answer and meanwhile
// keeps answering another controller. All answers of a node leave from one loop, so a dead, frozen or
// overloaded node never looks like that. Time in which this controller did not listen does not count, and its
// patience grows with the delays that it has recently seen.
//
// Each controller sums up its own faults in an election penalty and publishes it; raft/hand_over.c compares
// them. An idle liveness check is frequent only to and from the leader. While an answer is overdue, all of it
// speeds up. Any thread. `period` is kraft.failover.silence.ms.
#ifndef KRAFT_SERVER_REACH_H
#define KRAFT_SERVER_REACH_H

#include "core/base/arena.h"
#include "core/base/types.h"

#define REACH_LINKS_MAX 256 // in one report; the others are left out

struct log_sink;
struct reach;

struct broken_link {
    node_id from, to;   // who dials whom
    bool to_controller; // at its controller listener, else at its broker listener
};

// `must_dial`: voters take requests only over connections that the sender has dialled.
struct reach *reach_create(node_id self, bool is_controller, bool must_dial, uint32_t period_ms);
void reach_free(struct reach *r); // NULL is allowed

// ---- reports: encoded ReachReport messages ----
struct slice reach_report(struct reach *r, node_id to, mono_us now, struct arena *arena);
// A null or malformed report is ignored.
void reach_take_report(struct reach *r, node_id from, struct slice report, mono_us now);
// Every broken link that this node knows of, each once.
uint32_t reach_links(struct reach *r, mono_us now, struct broken_link links[REACH_LINKS_MAX]);
struct slice reach_links_report(struct reach *r, mono_us now, struct arena *arena); // the same; null if none

// ---- what other parts of this node have found ----
enum broker_link { BROKER_LINK_FINE, BROKER_LINK_SILENT, BROKER_LINK_BROKEN };
// Of the link to its broker listener. A broken one stays so until it is fine.
void reach_note_broker_link(struct reach *r, node_id from, enum broker_link link, mono_us now);
// The links that have been silent since this time or longer count as broken.
void reach_blame_silent_links(struct reach *r, mono_us since);
// A node that loses packets fails to connect now here, now there. Each controller in turn would hand its role
// over for that, so the links of a node that is known for its bad network add nothing to the penalty.
void reach_note_networks(struct reach *r, bool (*is_bad)(void *data, node_id id), void *data);
void reach_note_disk(struct reach *r, bool hangs); // of the metadata log

// ---- a controller's liveness check ----
// The result names this answer to reach_asked, which ignores all but a node's newest.
uint64_t reach_answered(struct reach *r, node_id id, mono_us now);
// The node owes the next answer. `closed`: it has to connect again first.
void reach_asked(struct reach *r, node_id id, uint64_t answer, bool closed, mono_us now);
// How long to hold a node's request.
uint32_t reach_hold_ms(struct reach *r, node_id id, node_id leader);

struct reach_review {
    uint32_t next_ms;   // when to review again
    bool call_all;      // a suspicion has come up: release every held request
    node_id undialable; // a controller that has just told this one that its connections fail; -1 none
};
struct reach_review reach_review(struct reach *r, struct log_sink *log, mono_us now);

// For quorum_hooks.penalty; 0 if the node has not reported.
uint32_t reach_penalty(struct reach *r, node_id id, mono_us now);
// Whether this controller or another node has heard from the node at that time or later.
bool reach_has_lived_since(struct reach *r, node_id id, mono_us since);
// Whether the node runs but cannot connect to this controller, like most others.
bool reach_is_shut_out(struct reach *r, node_id id);

#endif
