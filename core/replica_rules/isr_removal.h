// SPDX-License-Identifier: Apache-2.0
// What a leader does about followers that are silent, demoted or have a full disk: removes them from the ISR
// and delays their return.
//
// Pure. Each decision only leads to an AlterPartition proposal, so a wrong one cannot lose a record.
#ifndef KRAFT_REPLICA_ISR_REMOVAL_H
#define KRAFT_REPLICA_ISR_REMOVAL_H

#include "core/base/types.h"

struct partition_state;

enum isr_removal_reason {
    ISR_REMOVAL_NONE,
    ISR_REMOVAL_LAG,       // behind for longer than replica.lag.time.max.ms
    ISR_REMOVAL_SILENT,    // writes waited for it, and it showed no sign of life
    ISR_REMOVAL_DISK_FULL, // it has reported that it cannot write
    ISR_REMOVAL_DEMOTED,   // by the controller
    ISR_REMOVAL_COUNT
};
const char *isr_removal_reason_name(enum isr_removal_reason reason);

// What the failure detector says about a follower's broker.
struct follower_standing {
    bool silent;    // it shows no sign of life
    bool barred;    // it was removed for silence and must wait before it rejoins
    bool suspected; // the link to it may have failed, or this broker was just paused
    bool absent;    // it is missed, and that suspicion has been waited out (ack_lease.h)
};

// Whether the ISR has enough responsive members without the followers that are silent or barred:
// min.insync.replicas, and at least two.
bool isr_has_enough_members(const struct partition_state *s);
// Writes to `out` (room for isr_count) the ISR without the silent followers that alone hold up writes, and
// returns its size; isr_count if nobody is to go.
int32_t isr_without_silent(const struct partition_state *s, broker_id *out);
// The same for the followers with a full disk, of which as many go as min.insync.replicas allows.
int32_t isr_without_full(const struct partition_state *s, broker_id *out);
// The same for the demoted followers that the ISR can do without (core/metadata/demotion.h).
int32_t isr_without_demoted(const struct partition_state *s, broker_id *out);
// Whether a demoted follower is one of those, or would be as soon as it had joined.
bool isr_spares_demoted(const struct partition_state *s, broker_id id);

// The wait of one follower before it rejoins any ISR of one leader. It serves where demotion cannot: for
// a single link, and under controllers that do not demote. All zeros at first.
struct rejoin_backoff {
    uint32_t removals; // recent ones; each doubles the wait
    bool pending;      // it was removed and has not been heard since
    mono_us until;     // end of the last wait
};
// Counts a removal for silence. Those of one silence count once.
void rejoin_backoff_removed(struct rejoin_backoff *b, uint32_t period_ms, mono_us now);
// The follower shows signs of life: a pending wait begins, of one period after the first removal.
void rejoin_backoff_returned(struct rejoin_backoff *b, uint32_t period_ms, mono_us now);
static inline bool rejoin_backoff_bars(const struct rejoin_backoff *b, mono_us now)
{
    return b->pending || now < b->until;
}

#endif
