// SPDX-License-Identifier: Apache-2.0
// Finds, in one second's latency reports, the brokers that are far slower than their peers. Pure.
//
// - A leader is slow if it waits far longer than usual for all followers that other leaders find nothing
//   wrong with.
// - A follower is slow if leaders wait far longer for it than for the other replicas of the same partitions.
// - A broker that is written to is also slow if its threads get the processor far later than its peers' do.
//
// A link is slow at both ends, so what a slow broker says against an otherwise quick one is not counted.
#ifndef KRAFT_CONTROLLER_DEMOTION_OUTLIERS_H
#define KRAFT_CONTROLLER_DEMOTION_OUTLIERS_H

#include "core/controller/demotion/latency.h"

enum latency_sign { SIGN_NONE, SIGN_WELL, SIGN_SLOW };

struct latency_finding {
    enum latency_sign sign;
    struct slowness cause; // if it is slow
    int32_t held_percent;  // of the second, in which commits waited for it as one of their replicas
    int32_t led_percent;   // in which they waited for it as their leader
};

struct measured_broker {
    const struct image_broker *broker;
    struct broker_latency *latency; // without rows if its report is old
    enum latency_part own_part;     // that a fault of the whole broker counts for
    struct latency_finding found[LATENCY_PARTS];
};

// Fills in `found`. The brokers are sorted by id.
void outliers_find(struct measured_broker *brokers, int32_t count, struct arena *arena);

#endif
