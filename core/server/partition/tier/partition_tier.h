// SPDX-License-Identifier: Apache-2.0
// A replica of a tiered partition: the committed head, and the two starts of its log.
//
//   state.log_start          local start             head.end                state.log_end
//         |---- store only ----|---- store and disk ----|------- disk only -------|
//
// The log start is what clients and followers are told. The local start (plog_start_offset) is where the
// segments begin; storage/log knows no other. Functions that end in _locked need the partition's lock.
#ifndef KRAFT_SERVER_PARTITION_TIER_H
#define KRAFT_SERVER_PARTITION_TIER_H

#include "core/protocol/remote_head.h"
#include "core/replica_rules/tier/remote_fit.h"
#include "core/server/partition/partition_priv.h"

// What the cut of a failback asks of the tier's task (core/server/tier/tier_cut.c).
struct tier_cut {
    leader_epoch epoch; // in which this replica has asked as the leader; 0 never
    log_offset fork;
    log_offset begin; // of the tail as far as the local log tells; the tier must end at or below it
    time_ms asked;    // first for this fork, so that another attempt finds the files of the last
};

// Exists once the topic is tiered on this broker, or the partition has a head.
struct partition_tier {
    struct remote_head head; // as committed; zero without one
    log_offset
        verified_end;     // the batches, unlike the epoch history, do not contradict the head that ends here
    log_offset yield_end; // segments below it leave the disk once they are uploaded, whatever their age
    time_ms rests_until;  // local retention takes nothing from the idle log before then
    bool sought_epochs;   // the tier's last footer was read for lost epochs, so it is no use to wait for them
    bool has_expired;     // local segments may go once the tier resyncer has found their objects
    leader_epoch failed_generation; // of the metadata, when a step of the tier's task last failed; 0 none
    struct tier_cut cut;
    bool queued; // the tier resyncer has a job for the partition
};

// NULL if the partition has none. Valid while the lock is held.
static inline const struct remote_head *partition_head_locked(const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return p->tier != NULL && p->tier->head.id.sequence > 0 ? &p->tier->head : NULL;
}
// Whether the log starts in the store. Removing segments then leaves the log start where it is.
bool partition_starts_remotely_locked(const struct partition *p);
// Where the local log must begin because the store has dropped records that this replica had left to it, as
// when tiering is turned off. -1 if nothing is missing.
log_offset partition_start_to_reclaim_locked(const struct partition *p);
// How the log relates to the head. A log that is not loaded is judged by its end alone.
enum remote_fit partition_fit_locked(const struct partition *p, const struct remote_head *head);
enum remote_restart partition_restart_locked(const struct partition *p); // as a follower

// ---- for the thread that applies images -----------------------------------------------------------------
// Finds the log start of a new partition, with its lock held. `head` may be NULL. Reads a file.
void partition_tier_open(struct partition *p, const struct remote_head *head);
void partition_set_head(struct partition *p, const struct remote_head *head, struct wake_list *wl);
void partition_tier_reconfigure_locked(struct partition *p); // the topic's rules have changed

// ---- for the partition's own files ----------------------------------------------------------------------
// After a change of the head, the role or the log: moves the log start up to the head's, makes a leader that
// does not fit the head stop serving, and hands work that needs the store to the tier resyncer. `wl` may be
// NULL if nobody can be waiting for the change.
void partition_tier_review_locked(struct partition *p, struct wake_list *wl);
// Whether a leader serves nobody until it has looked for uploads that a recovery of the metadata has missed.
bool partition_awaits_claim_locked(const struct partition *p);
// Whether partition_tier_resync has something to do for this replica.
bool partition_needs_tier_resync_locked(const struct partition *p);
// The same, or local_retention_release has.
bool partition_needs_resyncer_locked(const struct partition *p);
// Whether the log lacks the leader epochs of remote records.
bool partition_lacks_epochs_locked(const struct partition *p);
// Whether the producer has an open transaction that the tier holds completely.
bool partition_has_lost_marker_locked(const struct partition *p, const struct producer_entry *e);
// A repair has failed. Has local retention drop the damaged segments if the store has them.
void partition_tier_note_damage_locked(struct partition *p);
// Makes the log start durable unless the head has it. Needs the I/O lock too; releases the other for the
// disk.
int partition_save_log_start_locked(struct partition *p);
// Whether a follower that fetches at `offset` must start at the remote end instead.
bool partition_sends_to_store_locked(struct partition *p, log_offset offset, leader_epoch last_epoch);
// The start that a follower compares with its leader's log start (follower.h); 0 if there is no need.
log_offset partition_start_to_check_locked(const struct partition *p);

#endif
