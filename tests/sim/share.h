// SPDX-License-Identifier: Apache-2.0
// The share group of a run with --share: its settings, and what its clients tell the checkers.
//
// The group works through the transactional topic, so it meets markers and aborted records. A dispatcher adds
// plain batches of several records to that topic.
//
// In a mirror plan, each site has these clients and a dead-letter topic of its own. They work only while
// their site can write the topic. An *era* is such a time, from one promotion to the next.
#ifndef KRAFT_SIM_SHARE_H
#define KRAFT_SIM_SHARE_H

#include "tests/sim/sim.h"

#define SIM_SHARE_GROUP "jobs"
#define SIM_SHARE_DEAD_LETTERS "_dead" // counts as internal, so other clients leave it alone
#define SIM_SHARE_STATE_TOPIC "__share_group_state"
#define SIM_SHARE_LOCK_MS 2000
#define SIM_SHARE_DELIVERY_LIMIT 4

static inline bool sim_share_reads_committed(const struct plan *p)
{
    return p->seed % 4 != 0;
}

enum sim_ack {
    SIM_ACK_GAP,
    SIM_ACK_ACCEPT,
    SIM_ACK_RELEASE,
    SIM_ACK_REJECT,
    SIM_ACK_RENEW
}; // as on the wire

enum sim_share_kind {
    SHARE_DELIVERED,     // value, count, exchange
    SHARE_ACK_SENT,      // ack: of the record's last delivery to this client
    SHARE_ACK_CONFIRMED, // ack, exchange
    SHARE_ACK_REFUSED,   // ack, exchange: within a live session, because the member did not hold the record
    SHARE_STARTS,        // only in mirror plans: the group has finished all below `offset`
    // The rest comes once, at the end, in this order.
    SHARE_IN_LOG,   // value: a reader with the group's isolation level sees the record
    SHARE_LOG_END,  // that reader stopped at `offset`
    SHARE_LETTER,   // count: the dead-letter topic has a letter about the record
    SHARE_FINISHED, // the group's lag was 0 before the letters were read
    SHARE_KINDS,
};

// A request to a partition's leader, which has served it in one of these leader epochs.
struct sim_share_exchange {
    mono_us sent_us;
    leader_epoch epoch_min, epoch_max;
};

struct sim_share {
    enum sim_share_kind kind;
    int32_t partition;
    log_offset offset;
    uint64_t value; // of the record
    int16_t count;  // of deliveries
    enum sim_ack ack;
    struct sim_share_exchange exchange;
};

// A number for the site's present era; 0 while it cannot write the topic.
uint64_t sim_share_era(struct sim *s);
// Health has said that the partition has no state, and a loss explains that.
bool sim_share_state_is_lost(struct sim *s, int32_t partition);

#endif
