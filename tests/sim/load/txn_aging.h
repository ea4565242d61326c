// SPDX-License-Identifier: Apache-2.0
// Uses up the epochs of a transactional id, as if thousands of producers had started one after the other.
#ifndef KRAFT_SIM_TXN_AGING_H
#define KRAFT_SIM_TXN_AGING_H

#include "tests/sim/load/txn_client.h"

struct txn_aging {
    const struct txn_client *link; // whose id; NULL: what is still under way does nothing
    struct txn_aging_visit {
        struct node_task task;
        struct txn_aging *aging;
        struct sim_node *node;
    } visits[WIRE_NODES_MAX];
};

// Has the coordinator leave plan.epochs epochs to the id, if it is there and no transaction is open.
void txn_aging_start(struct txn_aging *a, const struct txn_client *link);
void txn_aging_cancel(struct txn_aging *a);

#endif
