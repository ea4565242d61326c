// SPDX-License-Identifier: Apache-2.0
// A replica that has lost committed records: it must not count as in sync or eligible until it has them
// again.
//
// The controller believes that every member of the ISR and the ELR has all committed records. If it elected
// one that has lost some, the others would truncate their logs to match, and the last copies would be gone.
// So the replica reports its loss (partition_report.h), and the controller removes it from both sets. The
// loss is stored in the log directory until the controller has it, and a starting broker stays fenced.
//
// Such a replica may lead again in two ways. Usually it copies the records from the next leader and rejoins
// the ISR, as any follower does. But if no other replica is known to have more, the controller compares the
// logs and may elect this one with what it has; the missing records are then listed as lost (best_log.h).
// A partition's only replica takes the second way without a comparison. So does any replica under a
// controller that is too old to be told of the loss.
#ifndef KRAFT_SERVER_PARTITION_LOSS_H
#define KRAFT_SERVER_PARTITION_LOSS_H

#include "core/base/log_loss.h"
#include "core/server/partition/partition_report.h"

// Two facts make the state. The log counts as *short* until it is back at its former end or the controller
// has removed the replica, and a short log must not lead while another replica has more. The replica is
// *unrefilled* until a fetch has brought it to a leader's high watermark. If it finds itself in the ISR
// before that, a leader has acted on a fetch from before the loss, and the loss must be reported again.
//
//   state                short  unrefilled   what holds
//   LOST_LOG_NONE        no     no           It counts like any other replica.
//   LOST_LOG_FOUND       yes    yes          Its report is due. It serves nobody as a leader.
//   LOST_LOG_REMOVED     no     yes          The controller has removed it from the ISR and the ELR, so any
//                                            later election has been made with knowledge of the loss.
//   LOST_LOG_REFILLING   yes    no           It has reached a high watermark below its former end, or an
//                                            older controller cannot confirm its removal.
//
//   any state --partition_report_loss_locked--> FOUND
//   FOUND     --partition_loss_taken_locked, as a follower that was not the last in the ISR--> REMOVED
//   FOUND     --partition_loss_fetched_locked, or partition_loss_assign_locked--> REFILLING
//   any state --it has its records again, or it leads and nobody is known to have more--> NONE
enum lost_log_state { LOST_LOG_NONE, LOST_LOG_FOUND, LOST_LOG_REMOVED, LOST_LOG_REFILLING };

// Only partition_loss.c changes it.
struct partition_loss {
    enum lost_log_state state;
    // It led with the loss, and so serves nobody until another replica leads, or the controller has elected
    // it again with knowledge of the loss. This can outlast the state.
    bool has_resigned;
    struct log_loss last;     // it outlasts the state too, since a comparison of logs asks for it
    struct log_loss at_start; // as the start has found it; an earlier start may have followed a power cut
    // The report. A log that was reported ahead of its cut is at its former end before it has lost anything.
    bool was_cut;   // the log had been cut, so the report ends if the log is copied again first
    uint32_t count; // of reports so far; the answer to an earlier one does not end the present one
};

// With the partition's lock.
static inline bool partition_loss_is_short(const struct partition_loss *l)
{
    return l->state == LOST_LOG_FOUND || l->state == LOST_LOG_REFILLING;
}

static inline bool partition_loss_is_unrefilled(const struct partition_loss *l)
{
    return l->state == LOST_LOG_FOUND || l->state == LOST_LOG_REMOVED;
}

// Sets up a new replica. `at_start` is what its log has lost before, and is still to be reported. `cut_end`
// is the end of the intact batches that recovery has cut off; 0 none.
void partition_loss_init_locked(struct partition *p, struct log_loss at_start, log_offset cut_end);
// Reports that the log was cut or is about to be. A leader resigns. Does nothing for LOG_LOSS_NONE or an only
// replica. May be repeated.
void partition_report_loss_locked(struct partition *p, struct log_loss loss);
// The log is about to be cut at `offset`, because its leader has other records from there on.
void partition_loss_truncating_locked(struct partition *p, log_offset offset);
// A fetch has ended. `had_records`: the response brought any.
void partition_loss_fetched_locked(struct partition *p, log_offset leader_high_watermark, bool had_records);
// The replica has become a follower, or a leader that was none before.
void partition_loss_end_resignation_locked(struct partition *p);
// The assignment has changed. `is_elected`: it has a new leader epoch as the leader, possibly from before the
// controller learned of the loss.
void partition_review_loss_locked(struct partition *p, bool is_elected);

// Whether the controller still has to be told. Ends the report of a replica that has caught up.
bool partition_loss_is_due_locked(struct partition *p);
// The controller has taken the report. The loss may be due again.
void partition_loss_taken_locked(struct partition *p, const struct log_report *sent);
// The controller does not serve ReportLogs. True: the loss goes as a directory assignment, which needs a high
// enough metadata.version. With a `version` of 0 it stays due.
bool partition_loss_assign_locked(struct partition *p, int version);

// The only replica has nobody to copy from, so it goes on with what it has, and the records are listed as
// lost.
void partition_report_only_loss_locked(struct partition *p, struct log_loss loss);

// Takes the lock and describes the log for an election, if it has no leader in out->leader_epoch and no loss
// to report. out->epochs has room for LOG_SURVEY_EPOCHS_MAX.
bool partition_loss_survey(struct partition *p, struct kp_report_logs_request_log *out);

#endif
