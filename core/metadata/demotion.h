// SPDX-License-Identifier: Apache-2.0
// The stored mark of a demoted broker or log directory, and the rules that controller and leaders share.
//
// A demotion has two steps. In the first (REJOINED) a broker only gives up its leaderships. In the second
// (the states of demotion_leaves_isrs) it also leaves the ISRs.
//
//   NONE or RETURNED --commits wait for it for a small share of the time--> REJOINED
//   any state        --for a large share, or it hangs--> SLOW or HUNG
//   SLOW or HUNG     --keeps up--> PROBATION --> REJOINED --> RETURNED --> NONE
//
// Only an operator begins and ends MAINTENANCE. core/controller/demotion/demotions.h decides.
#ifndef KRAFT_METADATA_DEMOTION_H
#define KRAFT_METADATA_DEMOTION_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"
#include "core/metadata/slow_wait.h"

// Ask the functions below instead of comparing states. Only demotion_is_worse relies on their order.
enum demotion_state {
    DEMOTION_NONE,
    DEMOTION_RETURNED,    // it serves like any other, and a relapse would count
    DEMOTION_REJOINED,    // the first step; also the last stage of the way back from the second
    DEMOTION_PROBATION,   // it keeps up again, but stays out of the ISRs for a while
    DEMOTION_MAINTENANCE, // an operator has asked for it
    DEMOTION_SLOW,
    DEMOTION_HUNG,
    DEMOTION_STATES
};

// Whether it is slow or hung now, in the second step.
static inline bool demotion_has_fault(enum demotion_state s)
{
    return s == DEMOTION_SLOW || s == DEMOTION_HUNG;
}

// Whether only a repair or an operator can end the state. Every other demotion runs out with time.
static inline bool demotion_is_open_ended(enum demotion_state s)
{
    return demotion_has_fault(s) || s == DEMOTION_MAINTENANCE;
}

// Whether it stays out of the ISRs that can do without it.
static inline bool demotion_leaves_isrs(enum demotion_state s)
{
    return demotion_is_open_ended(s) || s == DEMOTION_PROBATION;
}

// Whether it leads nothing that another replica can lead. That is what "demoted" means.
static inline bool demotion_moves_leaders(enum demotion_state s)
{
    return demotion_leaves_isrs(s) || s == DEMOTION_REJOINED;
}

// Whether it stays out of the ISRs, but could serve in one that needs it.
static inline bool demotion_can_stand_in(enum demotion_state s)
{
    return demotion_leaves_isrs(s) && s != DEMOTION_HUNG;
}

// Where a partition needs one of two replicas, it does without the worse one.
static inline bool demotion_is_worse(enum demotion_state a, enum demotion_state b)
{
    return a > b;
}

enum slow_resource {
    SLOW_NETWORK,
    SLOW_OUTBOUND, // it is slow only as a leader
    SLOW_DISK,
    SLOW_PROCESSOR,
    SLOW_MACHINE, // it keeps falling silent
    SLOW_RESOURCES
};

struct slowness {
    enum slow_resource resource;
    struct uuid dir;  // zero: the whole broker
    int32_t took_ms;  // there
    int32_t usual_ms; // among its peers; -1 not known
};

struct demotion {
    enum demotion_state state;
    struct slowness cause;
    int32_t relapses;
    broker_epoch epoch;     // of the registration that was found slow
    broker_epoch caught_up; // of the registration that could rejoin its ISRs at once; 0 none
};

const char *demotion_state_name(enum demotion_state state);
const char *slow_resource_name(enum slow_resource resource);

struct demotion demotion_of(const struct image *img, broker_id id);
// `at` starts at 0. The broker may have been unregistered.
bool demotion_next(const struct image *img, int32_t *at, broker_id *id);
void demotion_write(struct record_list *records, broker_id id, const struct demotion *d);
// DEMOTION_NONE for a replica that the mark does not restrict.
enum demotion_state demotion_of_replica(const struct image *img, const struct image_partition *p,
                                        broker_id id);
// The state that counts for the ISR. A replica joins despite its demotion while a move cannot end without it.
enum demotion_state demotion_of_follower(enum demotion_state state, const struct image_partition *p,
                                         broker_id id);
static inline bool broker_is_demoted(const struct image *img, broker_id id)
{
    return demotion_moves_leaders(demotion_of(img, id).state);
}

// Whether the broker's present process is outside ISRs only because of its mark. Every node can tell that
// from its image, which the probes of a pod need.
bool demotion_has_caught_up(const struct image *img, const struct image_broker *b);

// ---- who leaves an ISR ----
struct isr_follower {
    broker_id id;
    enum demotion_state state;
    bool other_rack; // than the leader's
    bool leaves;     // set by demotion_choose_leavers
};
bool brokers_differ_in_rack(const struct image_broker *a, const struct image_broker *b); // either may be NULL
// The worst go first, while two members, `min_isr` and a second rack remain. One that is better than its
// leader stays, so that it can take over.
void demotion_choose_leavers(struct isr_follower *followers, int32_t count, enum demotion_state leader,
                             int32_t min_isr);

// ---- in a PaceReport ----
enum latency_hang { LATENCY_HANG_NONE, LATENCY_HANG_DIR, LATENCY_HANG_NODE };
#define LATENCY_REPLICAS_MAX 64 // rows of each kind

#endif
