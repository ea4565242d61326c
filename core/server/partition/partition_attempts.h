// SPDX-License-Identifier: Apache-2.0
// Refuses the copies of a marker that its coordinator has given up on.
//
// A coordinator that gets no answer sends its marker again. The second copy ends the transaction, and the
// producer begins its next one. If the network has only delayed the first copy, that one arrives now. In
// version 1 of the protocol both transactions have the same producer epoch, so it would end the next
// transaction in this partition, whatever becomes of it in the others.
//
// So a marker names its attempt (core/txn/attempt.h), and a repeated attempt leaves a *fence* that stops the
// producer's earlier ones. The next transaction cannot begin until a repeated attempt has succeeded, so a
// late copy always meets one of these:
//
//   the repeated attempt came        what refuses the late copy
//   in the same leader epoch         the fence
//   in a later leader epoch          the leader epoch in its attempt, which must be the present one
//   from a later coordinator         the coordinator epoch, which the log has (producer_state.h)
//
// Fences can therefore stay in the leader's memory: another leader, or this one after a restart, has another
// epoch. Kafka and the releases before 0.8.0 neither send attempts nor heed them.
#ifndef KRAFT_SERVER_PARTITION_ATTEMPTS_H
#define KRAFT_SERVER_PARTITION_ATTEMPTS_H

#include "core/server/partition/partition.h"
#include "core/txn/attempt.h"

// For a leader whose log is loaded. `attempt` may be NULL, and may be checked more than once. Returns
// KE_NONE, KE_NOT_LEADER_OR_FOLLOWER for another leader epoch, or KE_TRANSACTION_COORDINATOR_FENCED.
int16_t partition_admit_attempt_locked(struct partition *p, const struct txn_marker *marker,
                                       const struct marker_attempt *attempt);
void partition_forget_attempts(struct partition *p); // when it is freed

#endif
