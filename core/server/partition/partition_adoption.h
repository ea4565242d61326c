// SPDX-License-Identifier: Apache-2.0
// A log that was not written under this metadata: its epochs may be too high, or it is a restored copy.
//
// 1. The replica reports it. With a copy it serves and fetches nothing until the metadata shows the decision.
// 2. The controller raises the leader epoch above the log's, and stores the copy
//    (core/controller/loss/restores.h).
// 3. A diverged follower sets its whole log aside, reports that, and fetches the leader's.
//
// A controller of Kafka does none of this, so the report is repeated until one of Kraft takes it.
// Meanwhile a leader with too low an epoch takes no writes, a copy gives way to the other replicas as a lost
// log does, and nothing expires from it.
#ifndef KRAFT_SERVER_PARTITION_ADOPTION_H
#define KRAFT_SERVER_PARTITION_ADOPTION_H

#include "core/server/partition/partition_loss.h"

struct image;

// Checks a new partition's epochs. `older_metadata`: the broker was told to accept metadata that its logs may
// be ahead of. `alone`: it is the only replica.
void partition_note_epochs_locked(struct partition *p, bool older_metadata, bool alone);
// Checks for a restored copy, when the partition is created and after its log is loaded.
void partition_note_adoption_locked(struct partition *p);
// The assignment has changed.
void partition_review_adoption_locked(struct partition *p);
// Takes the lock. Reads whether the replica has diverged, and from which copy the partition goes on.
void partition_set_restores(struct partition *p, const struct image *image);
// Whether an undo has created the topic, and this offset of the loaded log is from before.
bool partition_precedes_undo_locked(const struct partition *p, log_offset offset);
// The oldest restored transaction, which was open in the restored copy or the kept log and which this leader
// has yet to abort; NULL none. No other batch is taken before, since its producer's next marker would decide
// it too.
const struct producer_entry *partition_restored_txn_locked(struct partition *p);
// Takes the locks and aborts all restored transactions. After a failure, the next append tries again. Blocks.
void partition_abort_restored_txns(struct partition *p, time_ms now);
// The same with the io_lock and the lock held. Releases the lock for its file work. Returns an ERR_ code.
int partition_abort_restored_txns_locked(struct partition *p, time_ms now, struct wake_list *wl);

// Whether the metadata says that this follower's log has diverged from its restored leader's.
bool partition_has_diverged_locked(const struct partition *p);
// Reports that the diverged log was set aside. It had the committed records [start, end).
void partition_emptied_locked(struct partition *p, log_offset start, log_offset end);

// Completes the report of a copy, of epochs or of a log that was set aside.
void partition_describe_adoption_locked(const struct partition *p, struct log_report *report);
// The controller has taken the report of the copy, or is too old for it.
void partition_copy_answered_locked(struct partition *p, const struct log_report *sent);

#endif
