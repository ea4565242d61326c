// SPDX-License-Identifier: Apache-2.0
// Decides when a leader may acknowledge an acks=1 write before its followers have it.
//
// Quick failover replaces a leader that is paused or cut off long before the leader can know, and whatever it
// acknowledges meanwhile is truncated later. So the answer is held until the followers have the records,
// unless the leader has a lease. That is for streams which the wait would slow down: it runs for a fifth of a
// period from the last append that has reached all in-sync followers, and ends when they have caught up and
// the appends take a rest. So that acks=1 does not depend on a follower for long:
//  - It is granted without followers that have been behind for two periods, unless the failure detector
//    suspects one of them: they are slow.
//  - A suspicion ends after a broker session, when Kafka's timeouts would replace the leader too. The
//    detector counts that time for each peer, so all partitions wait it out together. If it still misses the
//    peer, that is absent, and nothing waits for it.
// A leader that is about to give way gets no lease (hand_over.h).
//
// Pure. The clock may jump in either direction; that ends the lease.
#ifndef KRAFT_REPLICA_ACK_LEASE_H
#define KRAFT_REPLICA_ACK_LEASE_H

#include "core/base/types.h"

struct partition_state;

struct ack_lease_times {
    uint32_t period_ms;  // kraft.failover.silence.ms; 0: no lease is needed
    uint32_t session_ms; // broker.session.timeout.ms
};

// All zeros in a new leader epoch, except `early_end` if the leader stays.
struct ack_lease {
    time_ms granted;       // when it began
    log_offset sample_end; // of the append that will renew it; 0 none
    time_ms sampled;       // the time of that append
    log_offset last_end;   // of the newest append
    time_ms last_append;   // its time
    log_offset early_end;  // of the records that were acknowledged, until they are committed; 0 none
};

static inline uint32_t ack_lease_term_ms(struct ack_lease_times times)
{
    return times.period_ms / 5;
}

// The offset below which every member of the ISR that is not absent has the records, and so has each
// replica that a hand-over waits for. Unlike the high watermark, it also moves below min.insync.replicas.
log_offset ack_lease_replicated(const struct partition_state *s);
// Records that acks=1 was answered for the records below `end`.
void ack_lease_acknowledged(struct partition_state *s, log_offset end);
// Whether the records up to the log end may be acknowledged. Call it after each append with acks=1.
bool ack_lease_covers(struct partition_state *s, struct ack_lease_times times, time_ms now);
// Grants the lease if the followers are slow. The followers' standings must be current.
bool ack_lease_excuse(struct partition_state *s, struct ack_lease_times times, time_ms now);

#endif
