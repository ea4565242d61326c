// SPDX-License-Identifier: Apache-2.0
// A replica that lacks committed records: it must not count as in sync or eligible until it has them again.
//
// As leader it would make the other replicas truncate theirs. So it stops serving, and the controller removes
// it from the ISR and ELR and elects again. The loss is pending, and stored in the log directory, until the
// controller has it. No function here does I/O.
#ifndef KRAFT_SERVER_PARTITION_LOSS_H
#define KRAFT_SERVER_PARTITION_LOSS_H

#include "core/server/partition/partition.h"

// Whether another replica is known to hold every committed record.
bool partition_has_successor_locked(const struct partition *p);
// Reports that the log, which ended at `end`, was cut or is about to be. A leader resigns, unless it is the
// only replica. May be repeated.
void partition_report_loss_locked(struct partition *p, log_offset end);
// The replica holds every committed record again.
void partition_clear_loss_locked(struct partition *p);
// The ISR has changed. Reports the loss again whenever the replica is back in it without having caught up.
void partition_loss_rejoined_locked(struct partition *p);
// The controller has made this replica the leader, possibly before it learned of a loss.
void partition_loss_elected_locked(struct partition *p);

// ---- records that no replica can give back ----------------------------------------------------------------
// The replica goes on with what it has, and the controller lists the loss (core/controller/loss/losses.h).
struct removal {
    bool truncated;  // to match the leader; otherwise the last copy of them is gone
    log_offset from; // the first offset that is gone
    log_offset to;   // the offset after the last committed one; -1 not known
};

// The only replica's log ended at `end`, or is gone (LOG_LOST_WHOLE). The log directory remembers that until
// the controller knows.
void partition_report_only_loss_locked(struct partition *p, log_offset end);
// The only replica may have lost records at its end, but none is known to be missing
// (core/controller/loss/losses.h).
void partition_report_doubt(struct partition *p);
// A follower has cut its log below `high_watermark`, which it had before.
void partition_report_truncation_locked(const struct partition *p, log_offset high_watermark);
// The segments with the offsets [from, to) have vanished, and the partition goes on without them.
void partition_report_missing_locked(const struct partition *p, log_offset from, log_offset to);
// Takes the lock. The controller has the removal, or cannot be told.
void partition_removal_reported(struct partition *p);

// ---- for whoever carries the reports (broker_ops.report_loss) -------------------------------------------
struct loss_report {
    uint32_t count;          // partition_loss.count; a later loss needs a report of its own
    int32_t partition_epoch; // the report holds for this one only
    bool was_last;           // the replica was the whole ISR, which it does not leave without ELR
};

enum loss_state {
    LOSS_DUE,      // to be reported
    LOSS_TAKEN,    // the controller has it
    LOSS_REFUSED,  // the controller does not serve ReportLogs
    LOSS_ASSIGNED, // on its way as a directory assignment
    LOSS_ENDED,
};

// Takes the lock and makes the next step from `state`; *report is what was or is to be sent. `version` is the
// metadata.version after LOSS_REFUSED, else 0. `assigning`: a loss is on its way as a directory assignment.
enum loss_state partition_loss_advance(struct partition *p, enum loss_state state, struct loss_report *report,
                                       int version, bool assigning);
// Takes the lock and describes the log for an election, if it has no leader in out->leader_epoch and no loss
// to report. out->epochs has room for LOG_SURVEY_EPOCHS_MAX.
struct kp_report_logs_request_log;
bool partition_loss_survey(struct partition *p, struct kp_report_logs_request_log *out);

// Whether the controller still has to be told. Ends the pending loss of a replica that has caught up.
bool partition_loss_is_due_locked(struct partition *p);
struct loss_report partition_loss_report_locked(const struct partition *p);
// The controller has taken the report. The loss may be due again.
void partition_loss_taken_locked(struct partition *p, const struct loss_report *report);
// Reports the loss to a controller that does not serve ReportLogs, through a directory assignment.
void partition_loss_assign_locked(struct partition *p);
// Removes the stored loss from every log directory, unless another one is pending.
void partition_loss_unstore_locked(struct partition *p);

#endif
