// SPDX-License-Identifier: Apache-2.0
// A replica that lacks committed records: it must not count as in sync or eligible until it has them again.
//
// As leader it would make the other replicas truncate theirs. So it stops serving, and the controller removes
// it from the ISR and ELR and elects again. The loss is due (partition_report.h), and stored in the log
// directory, until the controller has it.
#ifndef KRAFT_SERVER_PARTITION_LOSS_H
#define KRAFT_SERVER_PARTITION_LOSS_H

#include "core/server/partition/partition_report.h"

// Reports that the log, which ended at `end`, was cut or is about to be. A leader resigns, unless it is the
// only replica. May be repeated.
void partition_report_loss_locked(struct partition *p, log_offset end);
// The replica holds every committed record again.
void partition_clear_loss_locked(struct partition *p);
// The assignment has changed. Reports the loss again whenever the replica is back in the ISR without having
// caught up. `is_elected`: it has become the leader, possibly before the controller learned of the loss.
void partition_review_loss_locked(struct partition *p, bool is_elected);

// Whether the controller still has to be told. Ends the report of a replica that has caught up.
bool partition_loss_is_due_locked(struct partition *p);
// The controller has taken the report. The loss may be due again.
void partition_loss_taken_locked(struct partition *p, const struct log_report *sent);
// The controller does not serve ReportLogs. True: the loss goes as a directory assignment, which needs a high
// enough metadata.version. With a `version` of 0 it stays due.
bool partition_loss_assign_locked(struct partition *p, int version);

// The only replica's log ended at `end`, or is gone (LOG_LOST_WHOLE). It goes on with what it has.
void partition_report_only_loss_locked(struct partition *p, log_offset end);

// Takes the lock and describes the log for an election, if it has no leader in out->leader_epoch and no loss
// to report. out->epochs has room for LOG_SURVEY_EPOCHS_MAX.
bool partition_loss_survey(struct partition *p, struct kp_report_logs_request_log *out);

#endif
