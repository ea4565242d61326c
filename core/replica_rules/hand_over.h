// SPDX-License-Identifier: Apache-2.0
// Decides how a leader gives way on purpose without losing what it has acknowledged.
//
// A member of the ISR has every committed record, but may lack the newest ones that were acknowledged with
// acks=1. If the controller elected it, the old leader would truncate them. So the leader takes part:
//  1. It holds the answers to acks=1 until the followers have the records.
//  2. Once a follower has all that was acknowledged, the leader proposes it as its successor.
//  3. The answers stay held while that proposal may be applied.
//
// There are three causes, and each has its own end if no follower catches up:
//  - The metadata names a successor (core/metadata/successor.h). That change can wait, so the leader holds
//    its answers for HAND_OVER_HOLD_MS only, and tries again every HAND_OVER_RETRY_MS.
//  - The leader is demoted, and a better follower is in sync. It holds them until that one leaves the ISR.
//  - The broker stops. The controller will elect any member of the ISR or ELR, so all of them must have the
//    records. Those that cannot get them within HAND_OVER_STOP_MS are disqualified: they leave both sets. If
//    none is left, the partition waits for this broker.
//
// Pure.
#ifndef KRAFT_REPLICA_HAND_OVER_H
#define KRAFT_REPLICA_HAND_OVER_H

#include "core/base/types.h"

#define HAND_OVER_HOLD_MS 5000   // well below the request timeouts of producers
#define HAND_OVER_RETRY_MS 20000 // so a slow successor stalls acks=1 for a quarter of the time
#define HAND_OVER_STOP_MS 30000  // half of the longest controlled shutdown

struct partition_state;
struct replica_progress;

struct leader_hand_over {
    broker_id successor;   // that the metadata names; -1 none
    broker_id predecessor; // the leader that this one has directly taken over from; -1 none
    bool stopping;         // the broker stops; it outlasts every change of role
    time_ms asked;         // when the leader learned of `successor`
};

// Takes the successor from the newest image; -1 none.
void hand_over_ask(struct partition_state *s, broker_id successor, time_ms now);
// Whether the leader is demoted, and a better follower is in sync.
bool hand_over_is_due_to_demotion(const struct partition_state *s);
// Whether acks=1 must wait for the followers, whatever the lease says.
bool hand_over_holds_acks(const struct partition_state *s, time_ms now);
// Whether those answers wait for this follower even if it is absent or only eligible.
bool hand_over_waits_for(const struct partition_state *s, const struct replica_progress *o);

// The follower to propose now, or -1: the one that the metadata names, or one that is less demoted.
broker_id hand_over_named_successor(const struct partition_state *s);
broker_id hand_over_better_successor(const struct partition_state *s);
// Whether the proposal under way also takes the eligibility from the replicas outside the ISR.
bool hand_over_disqualifies(const struct partition_state *s);

enum stop_step {
    STOP_READY,      // whoever the controller elects has the records
    STOP_WAIT,       // for a follower or for a proposal
    STOP_HAND_OVER,  // propose out[0] as the successor
    STOP_DISQUALIFY, // propose `out` as the ISR
};
// What a leader does next whose broker began to stop `waited_ms` ago. `out` has room for isr_count.
enum stop_step hand_over_stop_step(const struct partition_state *s, int64_t waited_ms, broker_id *out,
                                   int32_t *count);

// How far a stopping broker is. That of several partitions is the highest.
enum stop_progress {
    STOP_PROGRESS_DONE,
    STOP_PROGRESS_WAITING, // for the controller, or for followers that do not fetch
    STOP_PROGRESS_COPYING, // a follower is fetching what it lacks
};
// Of a leader that is not ready.
enum stop_progress hand_over_stop_progress(const struct partition_state *s, time_ms now);

#endif
