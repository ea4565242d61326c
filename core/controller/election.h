// SPDX-License-Identifier: Apache-2.0
// Who leads a partition after a change.
//
// A replica is *whole* if the controller knows that it has every committed record: it is in the ISR, or in
// the ELR while the ISR is empty, and it has no mark of a crash or a lost log (loss/lost_logs.h).
#ifndef KRAFT_CONTROLLER_ELECTION_H
#define KRAFT_CONTROLLER_ELECTION_H

#include "core/controller/controller_priv.h"
#include "core/controller/loss/losses.h"

enum election_outcome {
    ELECTED_SAME,   // the leader stays, or the partition stays without one
    ELECTED_NOBODY, // the partition loses its leader

    // No committed record is lost.
    ELECTED_FROM_ISR,   // the ISR stays
    ELECTED_FROM_ELR,   // the leader is alone in the ISR
    ELECTED_LONGER_LOG, // its log continues that of a whole replica; it is alone in the ISR, and recovering

    // No whole replica can lead, so committed records may be lost.
    ELECTED_MARKED_IN_ISR, // without the ELR, the last member stays in the ISR despite its mark
    ELECTED_LAST_RESORT,   // it is alone in the ISR, and recovering; no other replica stays eligible
};

struct election_result {
    enum election_outcome outcome;
    broker_id leader; // LEADER_NONE: the partition has none
};

// Decides on the ISR and the ELR as `b` has them. Sets its `candidate`, and may name its `successor`.
struct election_result election_decide(struct partition_change *b);
// Whether the election of a new leader must be listed as a loss, and as which.
bool election_may_lose(const struct partition_change *b, struct election_result elected,
                       struct record_loss *out);

// The rule for every clean change of leader: the replica is whole, and its broker and directory are online.
bool election_may_lead(const struct partition_change *b, broker_id id);
// Of those that may lead, the first in replica order with the lowest election penalty; LEADER_NONE none.
broker_id election_best_candidate(const struct partition_change *b);

#endif
