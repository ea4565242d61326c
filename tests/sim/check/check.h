// SPDX-License-Identifier: Apache-2.0
// Checkers by name: what must hold after every event of the world, whatever the faults.
//
// Each checker is one file and one row of sim_checker_table. It is told of notes and, where the event that
// just ran changed something that checkers look at, of the node in whose context it ran; it may look into
// that node (sim_node_image, sim_node_quorum, partitions), and keeps its own record of what was promised. It
// calls sim_fail when a promise is broken, unless that lies in the scope of an excuse (excuses.h).
//
// Cost. The probe after an event compares a few words of one node; only a change goes on to the checkers.
// Memory of checkers is nobody's (notes may come from inside of a node that dies later).
#ifndef KRAFT_SIM_CHECK_H
#define KRAFT_SIM_CHECK_H

#include "tests/sim/cluster/cluster.h"

#define SIM_NODES_MAX 64 // the plan's nodes and those restored under new ids

struct sim_reference;
struct sim_ledger;
struct sim_transactions;

// What of a node an event changed.
enum sim_changed {
    CHANGED_LIFE = 1,           // first look at this start of the node
    CHANGED_QUORUM = 2,         // term, vote, role, leader or whether it is active
    CHANGED_IMAGE = 4,          // offset of its image
    CHANGED_HIGH_WATERMARK = 8, // on a controller: what is applied, synced, or both, of the metadata log
};

struct sim_checker {
    const char *name;                                         // as in docs, e.g. "one-leader-per-term"
    const char *what;                                         // one sentence
    void *(*make)(struct sim *s);                             // its state; may be NULL
    void (*note)(void *state, const struct sim_note *n);      // may be NULL
    void (*peer_note)(void *state, const struct sim_note *n); // one of the other cluster; may be NULL
    // An event on this node, which is up, changed it: bits of enum sim_changed. May be NULL.
    void (*changed)(void *state, struct sim_node *n, unsigned what);
    // An event ran on this node, which is up: for what no bit tells; must be cheap. May be NULL.
    void (*after_event)(void *state, struct sim_node *n);
    void (*at_end)(void *state); // all is calm, well and read; may be NULL
    void (*drop)(void *state);   // may be NULL
};
extern const struct sim_checker *const sim_checker_table[]; // NULL ends it

struct sim_checks *sim_checks_new(struct sim *s);
struct sim_checks *sim_checks_new_of(struct sim *s, const struct sim_checker *const *table); // for tests
// The committed metadata log; after a change it is up to date before any checker is asked.
struct sim_reference *sim_checks_reference(struct sim_checks *c);
// What clients were told of partitions; up to date with a note before any checker gets it.
struct sim_ledger *sim_checks_ledger(struct sim_checks *c);
// What became of the transactions of both sites; as up to date as the ledger.
struct sim_transactions *sim_checks_transactions(struct sim_checks *c);
void *sim_checks_state(const struct sim_checks *c, const struct sim_checker *checker); // NULL: it has none
void sim_checks_free(struct sim_checks *c);
void sim_checks_note(struct sim_checks *c, const struct sim_note *n);
void sim_checks_after_event(struct sim_checks *c, struct sim_node *n);
void sim_checks_at_end(struct sim_checks *c);

#endif
