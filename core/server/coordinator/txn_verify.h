// SPDX-License-Identifier: Apache-2.0
// Confirms with the coordinator that partitions belong to a transaction before it first writes there
// (KIP-890).
//
// A handler calls txn_verify_partition for each transactional write, and returns if txn_verify_defer says so.
// It then runs again from the start with the same verification, and the same calls give the coordinator's
// answers. Later requests of the connection wait meanwhile, which keeps them in order.
#ifndef KRAFT_SERVER_TXN_VERIFY_H
#define KRAFT_SERVER_TXN_VERIFY_H

#include "core/server/link/broker_calls.h"
#include "core/server/partition/partition.h"
#include "core/txn/txn.h"

struct txn_verification;
extern const struct broker_api txn_verify_api;

// In the request's arena. With `bumps_epoch` the partitions are added to the transaction, not only checked.
struct txn_verification *txn_verify_begin(struct request *rq, struct slice transactional_id, bool bumps_epoch,
                                          int32_t partitions_max);
// Of `batch` only the producer, the same in all calls, and the base sequence count. Returns an error, or
// KE_NONE with the guard for the append. All failures to get the coordinator's answer are
// COORDINATOR_NOT_AVAILABLE.
int16_t txn_verify_partition(struct txn_verification *v, struct partition *p,
                             const struct producer_batch *batch, producer_guard *guard);
bool txn_verify_defer(struct txn_verification *v);

#endif
