// SPDX-License-Identifier: Apache-2.0
// Suggestions to drain a broker or to rebalance. Each is planned first, and is made only if it can complete.
//
// The inventories are measured. These functions print nothing, and their texts are in the command's arena.
#ifndef KRAFT_TOOLS_ADMIN_MOVE_ADVICE_H
#define KRAFT_TOOLS_ADMIN_MOVE_ADVICE_H

#include "tools/kraft-admin/session/inventory.h"

#define ADVICE_REBALANCE "kraft-admin rebalance --execute --wait"

// How to get all replicas off the broker: the command, or what must happen before it. Completes a sentence
// such as "To empty the broker, ...". `inv` has at least the broker's partitions; if it is NULL, they are
// read.
const char *move_advice_drain(struct admin *a, const struct inventory *inv, broker_id id);

// How to take an empty broker out of the cluster, and its node out of the quorum. Completes a sentence such
// as "To remove it, ...".
const char *move_advice_removal(struct admin *a, const struct inventory_broker *b);

// The brokers to which ADVICE_REBALANCE would copy replicas; none if it would be refused or could not
// complete. `inv` has all partitions; if it is NULL, they are read.
struct broker_list move_advice_rebalance(struct admin *a, const struct inventory *inv);
// What holds up the running move of a partition; NULL if nothing is known to.
const char *move_advice_stuck(struct admin *a, struct slice topic, partition_id index);

#endif
