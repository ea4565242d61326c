// SPDX-License-Identifier: Apache-2.0
// A replica whose log was not written under this metadata: its epochs may be too high, or it is a copy.
//
// 1. The replica reports it. With a copy it serves and fetches nothing until the metadata shows the decision.
// 2. The controller raises the leader epoch above the log's, and stores the copy
// (core/controller/loss/restores.h).
// 3. A follower that the metadata calls apart sets its whole log aside, reports that, and copies the
// leader's.
//
// A controller before release 0.4 does none of this, so the report is repeated until a later one takes it.
// Meanwhile a leader with too low an epoch takes no writes, a copy gives way to the other replicas as a lost
// log does, and nothing expires from it.
#ifndef KRAFT_SERVER_PARTITION_ADOPTION_H
#define KRAFT_SERVER_PARTITION_ADOPTION_H

#include "core/server/partition/partition_loss.h"

struct kp_report_logs_request_adoption;
struct restored_log;

// Call it when the partition is created. `older_metadata`: the broker was told to accept metadata that its
// logs may be ahead of. `alone`: it is the only replica.
void partition_note_epochs_locked(struct partition *p, bool older_metadata, bool alone);
// Call it then too, and after the log is loaded.
void partition_note_adoption_locked(struct partition *p);
// The assignment has changed.
void partition_review_adoption_locked(struct partition *p);
// Takes the lock. `id` is that of the entry that calls the replica apart; 0 none. `may_repair`: its log
// passes for an earlier state of the leader's, so a damaged replica may still read it.
void partition_set_apart(struct partition *p, log_offset id, bool may_repair);
// Takes the lock. The partition goes on from this copy.
void partition_note_restore(struct partition *p, const struct restored_log *copy);
// The oldest transaction that was open in that copy and that this leader has yet to abort; NULL none. The
// partition takes no other batch before, since its producer's next marker would decide it too.
const struct producer_entry *partition_void_transaction_locked(struct partition *p);
// Takes the locks and aborts them all. If that fails, the next append tries again. Blocks.
void partition_abort_void_transactions(struct partition *p, time_ms now);

// Whether the metadata says that this follower's log has diverged from its restored leader's.
bool partition_has_diverged_locked(const struct partition *p);
// The diverged log was set aside. It had the committed records [start, end).
void partition_emptied_locked(struct partition *p, log_offset start, log_offset end);

// For whoever carries the reports (broker_ops.report_adoption). Takes the lock and makes the next step from
// `state`; *report is what was or is to be sent. Returns LOSS_DUE or LOSS_ENDED. Blocks.
enum loss_state partition_adoption_advance(struct partition *p, enum loss_state state,
                                           struct kp_report_logs_request_adoption *report);

#endif
