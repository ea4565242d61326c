// SPDX-License-Identifier: Apache-2.0
// The planner: where replicas and preferred leaders should be. Pure and deterministic.
//
// Its aims, in order of priority:
//  1. no copy goes to a broker that lacks the room for it;
//  2. every partition has the wanted number of replicas, none of them on a draining broker;
//  3. replicas are spread over racks at least as well as before;
//  4. replica counts follow the sizes of the disks, as far as racks allow, with the fewest copies; between
//     equal brokers they differ by at most one;
//  5. bytes differ little between equal brokers;
//  6. no broker leads much more traffic than the others;
//  7. preferred leader counts differ by at most one.
// Among equally good moves it picks the one that spreads a topic most evenly, and then the one after which a
// dead broker's load spreads over most others.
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
    int64_t capacity;       // bytes of its disks; 0: unknown, and the fields below are ignored
    int64_t room;           // bytes that may be copied to it
    int64_t reserve;        // further bytes for a required copy that fits nowhere else
    int64_t copy_max;       // bytes of the largest copy that one of its disks takes; 0: no such limit
    int32_t disk;           // brokers with the same number share their room; 0: with none
    bool reluctant;         // it gets only a required copy, as its rack's last choice, and no more leaders
    int64_t excess;         // PLANNER_RELIEVE: bytes that should leave it
};

enum planner_obstacle {
    PLANNER_FEASIBLE,
    PLANNER_TOO_FEW_BROKERS, // fewer usable brokers than replicas
    PLANNER_TOO_FEW_RACKS,   // the partition would span fewer racks than it does now
    PLANNER_NO_ROOM,         // the brokers that could take a replica are too full
    PLANNER_OBSTACLES
};

// What may happen to a partition besides the required changes.
enum planner_freedom {
    PLANNER_FREE,
    PLANNER_RESTING, // only its preferred leader may change
    PLANNER_FIXED,   // nothing
};

struct planner_partition {
    int32_t topic;                  // any number; the partitions of a topic are adjacent in the input
    int32_t factor;                 // wanted number of replicas; 0: as many as now
    int64_t size;                   // bytes of one replica
    struct broker_list replicas;    // now, preferred leader first; not empty
    struct broker_list isr;         // a partition that shrinks gives up other replicas first
    int64_t traffic;                // bytes per second that its leader takes and serves
    enum planner_freedom freedom;   // see there
    struct broker_list leaving;     // PLANNER_REPLACE, PLANNER_RELIEVE: one of these replicas should go
    struct broker_list avoided;     // brokers that get no replica of it
    struct broker_list disliked;    // brokers that are reluctant for this partition
    bool urgent;                    // PLANNER_REPLACE: it gets room before the others
    struct broker_list target;      // out: the planned replicas; equal to `replicas` if it stays
    enum planner_obstacle obstacle; // out
};

enum planner_scope {
    PLANNER_REQUIRED,     // copy only what draining brokers and changed factors require
    PLANNER_KEEP_BALANCE, // and, if replica counts were even before, what it takes to keep them even
    PLANNER_REBALANCE,    // and what it takes to even out racks, replica counts, bytes and traffic
    // Each of these pursues one aim and changes no other partition.
    PLANNER_REPLACE, // replace a leaving replica of every partition that has one
    PLANNER_RELIEVE, // the same, until the brokers have shed their excess
    PLANNER_RACKS,   // spread over racks
    PLANNER_FILL,    // even out the counts of replicas and leaders
    PLANNER_TRAFFIC, // even out the leaders' traffic
};

struct planner_input {
    const struct planner_broker *brokers; // sorted by id; includes every broker that holds a replica
    int32_t brokers_count;                // of them
    struct planner_partition *partitions; // receive the result
    int32_t partitions_count;             // of them
    enum planner_scope scope;             // how much may be copied
    bool allow_fewer_racks;               // never report PLANNER_TOO_FEW_RACKS
};

// Fills in `target` and `obstacle` of every partition. One with an obstacle stays as it is, and makes the
// result false; the others are planned all the same. The targets and the working memory are allocated in
// `arena`.
bool planner_run(const struct planner_input *in, struct arena *arena);

// Whether a broker that leads `traffic` bytes per second has clearly more than its share.
bool planner_is_busy(int64_t traffic, int64_t mean);

#endif
