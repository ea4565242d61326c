// SPDX-License-Identifier: Apache-2.0
// What a replica of a partition knows and decides: role, epochs, ISR, followers' progress, high watermark.
//
// Pure: the owner (the partition's monitor) tells it what happened and when, it answers what follows. Rules:
// KIP-101, 497, 841, 903, 966 and the 4.x high watermark rule.
//
// Invariants, asserted after every change: log_start <= high_watermark <= log_end; isr and pending_isr are
// subsets of replicas; only a leader has followers and proposals; a leader's high watermark falls only by
// truncation, and rises no higher than the log end of every member of the maximal ISR.
#ifndef KRAFT_REPLICA_PARTITION_STATE_H
#define KRAFT_REPLICA_PARTITION_STATE_H

#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/replica_rules/ack_lease.h"
#include "core/replica_rules/copy_timer.h"
#include "core/replica_rules/hand_over.h"
#include "core/replica_rules/isr_removal.h"
#include "core/replica_rules/unacknowledged_tail.h"

#define PARTITION_STATE_REPLICAS_MAX                                                                         \
    1024 // more replicas than brokers anybody runs; bounds what a record can ask for

enum replica_role {
    REPLICA_NONE,     // not told yet
    REPLICA_LEADER,   // takes appends
    REPLICA_FOLLOWER, // copies the leader
};

// For core/server/isr/backlog_meter.h.
struct copy_count {
    int64_t sent;   // in answer to its last fetch
    int64_t copied; // since the last reading: what was sent, once a later fetch has gone on behind it
    int64_t lacked; // of the log at the last reading
    log_offset end; // its log end then; -1 unknown
};

// What the leader knows of another replica.
struct replica_progress {
    broker_id id;
    bool eligible;                  // unfenced and not in controlled shutdown, by the newest image
    bool kept_up;                   // it has caught up since it was last fenced, restarted or not waited for
    bool disk_full;                 // the follower could not write what follows `log_end`
    bool refetches;                 // it has not stored the records that it was last sent
    bool lacks_backlog;             // at its last fetch
    broker_epoch epoch;             // broker epoch in its last fetch; -1 unknown
    broker_epoch registered_epoch;  // broker epoch in the newest image; -1 unknown
    log_offset log_end;             // offset of its last fetch; -1 unknown
    log_offset log_start;           // log start in its last fetch; -1 unknown
    log_offset sent_end;            // of the records that were on their way to it then, or else `log_end`
    log_offset leader_end_at_fetch; // our log end at the last fetch whose answer it can have reported on
    log_offset backlog_at_fetch;    // where our backlog ended then
    time_ms last_fetch_ms;          // the time of that fetch; 0 none in this epoch
    time_ms caught_up_ms; // last time it had all that was there at such a fetch; 0 never in this epoch
    struct follower_standing standing;      // by the failure detector
    enum isr_removal_reason removal_reason; // why this leader has removed it from the ISR, or proposes to
    time_ms removed_at;                     // when this leader proposed the removal
    struct copy_timer timer;                // runs while it is in sync or demoted
    struct copy_count count;                // of the bytes that it is sent
    uint8_t demotion;                       // enum demotion_state, by the newest image
    bool other_rack;                        // than the leader's
};

enum isr_change {
    ISR_SETTLED,   // what is committed is what we act on
    ISR_EXPANDING, // an expansion is proposed: act on the larger, proposed one
    ISR_SHRINKING, // a shrink is proposed: act on the larger, committed one
};

struct partition_state {
    enum replica_role role;  // what we are
    broker_id self;          // our node id
    broker_id leader;        // leader; -1 none
    leader_epoch epoch;      // leader epoch; -1 before the first assignment
    int32_t partition_epoch; // version of the assignment in metadata; -1 before the first
    bool recovering;         // elected uncleanly and not yet reported as recovered (KIP-704)
    uint8_t demotion;        // as leader: our own enum demotion_state
    broker_id *replicas;     // assignment, preferred first
    int32_t replicas_count;
    int32_t elr_count; // number of eligible leader replicas
    broker_id *elr;
    broker_id *isr; // committed ISR
    int32_t isr_count;
    enum isr_change isr_change; // whether a proposal is under way
    broker_id pending_member;   // ISR_EXPANDING: who joins
    int32_t lag_ms_max;         // replica.lag.time.max.ms
    broker_id *pending_isr;     // ISR_SHRINKING: what would be left; ISR_EXPANDING: NULL
    int32_t pending_isr_count;
    struct replica_progress *others; // as leader: the other replicas; NULL where there are none
    int32_t others_count;
    int32_t min_isr;                   // min.insync.replicas of the topic, or MIN_ISR_BY_FACTOR
    int32_t uncounted;                 // replicas that do not count towards it (core/metadata/min_isr.h)
    uint32_t cuts;                     // how often the log was truncated or replaced; it may wrap
    struct ack_lease lease;            // for acks=1
    struct leader_hand_over hand_over; // a planned change of leader
    struct copy_timer sync_timer;      // of our own disk, if the high watermark waits for it
    log_offset epoch_start;            // log end when we became leader of `epoch`; -1 as follower
    log_offset log_start;              // first offset that may be read
    log_offset unchecked_start; // the log start that was read from disk, until a leader confirms it; or 0
    log_offset log_end;         // next offset to be written
    log_offset unsynced_from;   // as leader: the high watermark waits there for our own disk; or INT64_MAX
    log_offset high_watermark;  // what consumers may see ends here

    struct unacknowledged_tail unacknowledged; // of its last leadership that has ended
};

// A member of a proposed ISR.
struct isr_member {
    broker_id id;       // which broker
    broker_epoch epoch; // in its last fetch (KIP-903); -1 unknown
};

// What the controller's response means for a proposal.
enum isr_outcome {
    ISR_OUTCOME_IN_METADATA, // applied or outdated: a newer assignment will end it
    ISR_OUTCOME_REFUSED,     // not applied: drop it
    ISR_OUTCOME_UNKNOWN,     // send it again
};

// The assignment as the image has it.
struct partition_assignment {
    broker_id leader;          // -1 none
    leader_epoch epoch;        // leader epoch
    int32_t partition_epoch;   // partition epoch
    bool recovering;           // LeaderRecoveryState is RECOVERING
    bool copying;              // a move adds this replica, and it is not in the ISR yet
    const broker_id *replicas; // preferred first
    int32_t replicas_count;
    int32_t uncounted;    // replicas that do not count towards min.insync.replicas
    const broker_id *isr; // committed ISR
    int32_t isr_count;
    const broker_id *elr; // eligible leader replicas
    int32_t elr_count;
    leader_epoch unclean_epoch; // as in image_partition
    leader_epoch whole_since;   // every leader after this epoch had all committed records
};

enum partition_change {
    PARTITION_CHANGE_NONE,     // older than or equal to what is known
    PARTITION_CHANGE_LEADER,   // leader of a new epoch: write an epoch entry at the log end
    PARTITION_CHANGE_FOLLOWER, // follower (or leaderless) in a new epoch: stop appends, fetch from the leader
    PARTITION_CHANGE_ISR,      // same leader epoch: ISR or replicas changed
};

void partition_state_init(struct partition_state *s, broker_id self, log_offset log_start, log_offset log_end,
                          log_offset high_watermark);
void partition_state_fini(struct partition_state *s);

// Applies a metadata change, unless its leader epoch is lower or its partition epoch is not higher.
enum partition_change partition_state_apply(struct partition_state *s, const struct partition_assignment *a,
                                            time_ms now);
// What the newest image says of another broker: may it join the ISR, and its epoch.
void partition_state_set_broker(struct partition_state *s, broker_id id, bool eligible,
                                broker_epoch registered_epoch);

// What the failure detector says of another broker. Call partition_state_refresh afterwards.
void partition_state_set_standing(struct partition_state *s, broker_id id, struct follower_standing standing);

// Records that a follower has no room for the next records, until it fetches at another offset.
void partition_state_set_disk_full(struct partition_state *s, broker_id id);

// Records the size of the records with which a follower's fetch is answered.
void partition_state_sent(struct partition_state *s, broker_id id, size_t bytes);

// Whether a fetch with this broker epoch comes from a process that has since been replaced, or from a new
// process of an ISR member that our metadata does not have yet.
bool partition_state_refuses_fetch(const struct partition_state *s, broker_id id, broker_epoch epoch);

// The five below answer whether the high watermark moved.
bool partition_state_synced(struct partition_state *s, log_offset unsynced_from, time_ms now);
bool partition_state_refresh(struct partition_state *s, time_ms now); // after time passed or brokers changed
bool partition_state_appended(struct partition_state *s, log_offset log_end,
                              time_ms now); // we wrote up to log_end
bool partition_state_set_min_isr(struct partition_state *s, int32_t min_isr,
                                 time_ms now); // topic config changed
// Records a follower's fetch at `offset` without divergence: the follower has all records below. Those
// from there to `sent_end` are on their way to it (fetch_pipeline.h), and do not count as copied.
bool partition_state_fetched(struct partition_state *s, broker_id id, broker_epoch epoch, log_offset offset,
                             log_offset sent_end, log_offset follower_log_start, time_ms now);

// As follower: what the leader's answer says. The high watermark stays within our log. A new leader's can lag
// behind what was committed, and repairs go by ours, so it falls only with `may_fall`, as in Kafka.
bool partition_state_learned(struct partition_state *s, log_offset log_end, log_offset high_watermark,
                             bool may_fall);
void partition_state_truncated(struct partition_state *s, log_offset log_end); // a load found it shorter
// Resets the offsets after the log's files were replaced. No follower's position counts any longer.
void partition_state_replaced(struct partition_state *s, log_offset log_start, log_offset log_end,
                              time_ms now);
// The log was cut or restarted, and ends at `log_end`. No follower's position counts any longer.
void partition_state_cut(struct partition_state *s, log_offset log_end, time_ms now);
// The records below `offset`, which is in the log, are known to be committed.
void partition_state_committed(struct partition_state *s, log_offset offset);
// The log start moved (retention, DeleteRecords): pulls the high watermark up where it is below. Whether that
// moved.
bool partition_state_log_start(struct partition_state *s, log_offset log_start);

// May this replica be proposed for the ISR now? (not in it, no proposal under way, eligible, epoch as
// registered, log end at or past both the high watermark and the start of this leader epoch, has the backlog,
// log start not below ours, not silent or full, not demoted or waiting after a removal for silence unless the
// ISR needs it)
bool partition_state_may_expand(const struct partition_state *s, broker_id id);
// Writes to `out` (room for isr_count) the ISR without those that have not caught up within lag_ms; answers
// how many are left, isr_count when nobody is to go or a proposal is under way.
int32_t partition_state_shrunk_isr(const struct partition_state *s, time_ms now, int64_t lag_ms,
                                   broker_id *out);
void partition_state_propose_expand(struct partition_state *s, broker_id id);
void partition_state_propose_shrink(struct partition_state *s, const broker_id *isr, int32_t isr_count);
// Records why the members that the shrink just proposed leaves out have to go.
void partition_state_note_removal(struct partition_state *s, enum isr_removal_reason reason, time_ms now);
// Writes the ISR of the proposal just made to `out` (room for isr_count + 1) and returns its size.
int32_t partition_state_proposed_isr(const struct partition_state *s, broker_epoch own_epoch,
                                     struct isr_member *out);
enum isr_outcome partition_state_outcome(int16_t error); // of one partition in an AlterPartition response
// The controller has refused the proposal and changed nothing (INELIGIBLE_REPLICA): back to the committed
// ISR. Never because the answer is missing or says that this replica is behind: the ISR may have grown, and
// then the high watermark must wait for the new member until an assignment comes. That is also how a success
// comes.
void partition_state_drop_proposal(struct partition_state *s);

bool partition_state_in_isr(const struct partition_state *s, broker_id id); // committed
bool partition_state_in_elr(const struct partition_state *s, broker_id id);
bool partition_state_others_in_elr(const struct partition_state *s);
bool partition_state_in_maximal_isr(const struct partition_state *s, broker_id id); // committed and proposed
// Whether the high watermark waits for this follower: it is in the maximal ISR, or keeps up and may join.
bool partition_state_waits_for(const struct partition_state *s, broker_id id, time_ms now);
// Whether this follower may be outside the ISR for its demotion alone.
bool partition_state_is_demoted(const struct partition_state *s, broker_id id);
bool partition_state_refetches(const struct partition_state *s, broker_id id);
// Members that an acks=all append needs: min.insync.replicas, but at most the replicas that count
// (min_isr.h).
int32_t partition_state_min_isr(const struct partition_state *s);
static inline bool partition_state_under_min_isr(const struct partition_state *s)
{
    return s->isr_count < partition_state_min_isr(s);
}
// Whether a reader may be told where the log ends. A new leader does not know it until its high watermark has
// reached its epoch's start (KIP-207).
bool partition_state_knows_end(const struct partition_state *s);
// Smallest log start of the live and the in-sync replicas: what DeleteRecords waits for.
log_offset partition_state_low_watermark(const struct partition_state *s);

#endif
