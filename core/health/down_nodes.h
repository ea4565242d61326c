// SPDX-License-Identifier: Apache-2.0
// Shows a broker that is down, its voter and its missing replicas as one problem, with the broker's code.
#ifndef KRAFT_HEALTH_DOWN_NODES_H
#define KRAFT_HEALTH_DOWN_NODES_H

#include "core/health/problems.h"

// The brokers whose replicas the under-replicated partitions lack. Start with zeros.
struct missing_replicas {
    enum { MISSING_NOWHERE, MISSING_ON_ONE_BROKER, MISSING_ON_SEVERAL } where;
    broker_id broker; // the one
};

void missing_replicas_add(struct missing_replicas *missing, broker_id id);

// Critical problems stay apart, since they need more than the node's return. Call this after
// problems_fold_racks, on a list that is only shown. Returns whether the list has changed.
bool problems_fold_nodes(struct problems *list, struct missing_replicas missing);

#endif
