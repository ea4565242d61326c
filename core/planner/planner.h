// SPDX-License-Identifier: Apache-2.0
// The planner: where replicas and preferred leaders should be. Pure and deterministic.
//
// Its aims, in order of priority:
//  1. every partition has the wanted number of replicas, none of them on a draining broker;
//  2. replicas are spread over racks at least as well as before;
//  3. replica counts differ by at most one between brokers, as far as racks allow, with the fewest copies;
//  4. bytes differ little between brokers;
//  5. preferred leader counts differ by at most one.
// Among equally good moves it picks the one that spreads a topic most evenly.
#ifndef KRAFT_CONTROLLER_PLANNER_H
#define KRAFT_CONTROLLER_PLANNER_H

#include "core/base/broker_list.h"

enum planner_role {
    PLANNER_OPEN,     // gives and takes replicas
    PLANNER_FROZEN,   // down or cordoned: keeps its replicas and gets no more
    PLANNER_DRAINING, // must end up empty
};

struct planner_broker {
    broker_id id;           // node.id
    struct slice rack;      // brokers with a null rack form one rack
    enum planner_role role; // what may happen to its replicas
    int64_t other_replicas; // replicas of partitions that are not in the input; breaks ties
};

enum planner_obstacle {
    PLANNER_FEASIBLE,
    PLANNER_TOO_FEW_BROKERS, // fewer usable brokers than replicas
    PLANNER_TOO_FEW_RACKS,   // the partition would span fewer racks than it does now
};

struct planner_partition {
    int32_t topic;                  // any number; the partitions of a topic are adjacent in the input
    int32_t factor;                 // wanted number of replicas; 0: as many as now
    int64_t size;                   // bytes of one replica
    struct broker_list replicas;    // now, preferred leader first; not empty
    struct broker_list isr;         // a partition that shrinks gives up other replicas first
    struct broker_list target;      // out: the planned replicas; equal to `replicas` if it stays
    enum planner_obstacle obstacle; // out
};

enum planner_scope {
    PLANNER_REQUIRED,     // copy only what draining brokers and changed factors require
    PLANNER_KEEP_BALANCE, // and, if replica counts were even before, what it takes to keep them even
    PLANNER_REBALANCE,    // and what it takes to even out racks, replica counts and bytes
};

struct planner_input {
    const struct planner_broker *brokers; // sorted by id; includes every broker that holds a replica
    int32_t brokers_count;                // of them
    struct planner_partition *partitions; // receive the result
    int32_t partitions_count;             // of them
    enum planner_scope scope;             // how much may be copied
    bool allow_fewer_racks;               // never report PLANNER_TOO_FEW_RACKS
};

// Fills in `target` and `obstacle` of every partition. Returns false, and plans no move at all, if any
// partition has an obstacle. The targets and the working memory are allocated in `arena`.
bool planner_run(const struct planner_input *in, struct arena *arena);

#endif
