// SPDX-License-Identifier: Apache-2.0
// Which failures the cluster survives now. The active controller works it out for everybody who shows it.
//
// A power cut of all machines is survived if each replica syncs each write. The loss of a node or a machine
// is survived if, whichever it is, no acknowledged record is lost, writes with acks=all go on, and the quorum
// keeps its majority. The result is a statement and no problem: it never makes a cluster unhealthy.
#ifndef KRAFT_HEALTH_SURVIVAL_H
#define KRAFT_HEALTH_SURVIVAL_H

#include "core/base/broker_list.h"
#include "core/metadata/image.h"

// The last two differ only where nodes share a machine (machines.h).
enum failure { FAILURE_POWER_CUT, FAILURE_NODE_LOSS, FAILURE_MACHINE_LOSS, FAILURES };

// If several apply, the last one holds.
enum survival_state {
    SURVIVAL_UNKNOWN, // only the active controller knows
    SURVIVAL_YES,
    SURVIVAL_PARTLY,   // the factor or the configs of some topics exclude it
    SURVIVAL_GROWING,  // some topics wait for the replicas that the autopilot adds
    SURVIVAL_DEGRADED, // the layout would survive it, but a voter or an in-sync replica is missing
    SURVIVAL_NO,       // the layout of the nodes, or of every topic, excludes it
    SURVIVAL_STATES
};

struct survival {
    enum survival_state states[FAILURES];
    const char *sentence; // in lower case, and without a full stop
};

struct survival_voters {
    struct broker_list all;
    struct broker_list missing; // those that are down or behind
};

// The log directories that take no writes, as their brokers' heartbeats say.
struct full_dirs {
    struct uuid *ids;
    int32_t count;
};

// Any thread. The result is in the arena. `file_min_isr` is that of the controller's file.
const struct survival *survival_of(const struct image *image, struct survival_voters voters,
                                   struct full_dirs full, int32_t file_min_isr, struct arena *arena);

// These are in JSON and in the labels of a metric.
const char *failure_name(enum failure failure);
const char *survival_state_name(enum survival_state state);

#endif
