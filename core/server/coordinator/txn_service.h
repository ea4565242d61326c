// SPDX-License-Identifier: Apache-2.0
// Transactions on one broker: the coordinator, and what each data loop has under way for them.
#ifndef KRAFT_SERVER_TXN_SERVICE_H
#define KRAFT_SERVER_TXN_SERVICE_H

#include "core/server/coordinator/coordinator.h"
#include "core/server/link/broker_calls.h"

struct txn_loop {
    struct broker_calls verifications; // AddPartitionsToTxn, to coordinators
    struct broker_calls markers;       // WriteTxnMarkers, to leaders
    struct list writes;                // struct marker_write that wait for their commit
    struct txn_resolver *resolver;     // NULL on all loops but the first
    uint64_t attempts;                 // to write markers, by the coordinators of this loop
    struct node_task stop;
    bool stopped;
};

// Sets b->transactions and each loop's `txn`. The rules of coordinator_create, _stop and _free apply.
void txn_service_create(struct broker *b);
void txn_service_stop(struct broker *b);
void txn_service_free(struct broker *b);

#endif
