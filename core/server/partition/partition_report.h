// SPDX-License-Identifier: Apache-2.0
// A replica's report to the controller that its log is not what the cluster believes.
//
// Several causes can be due at once. Each round of broker_ops.report_log carries the first of them. A cause
// outlives a crash in the log directory (log_dir_losses.h, log_unreported.h), or the next start finds it
// again.
#ifndef KRAFT_SERVER_PARTITION_REPORT_H
#define KRAFT_SERVER_PARTITION_REPORT_H

#include "core/protocol/gen/report_logs_request.h"
#include "core/server/partition/partition.h"

// The first five are removals: they have a stored range of offsets, which a further event widens. The epochs
// precede a loss, because a comparison of logs takes an epoch above the partition's for damage.
enum report_cause {
    REPORT_MISSING,         // the last copy of committed records is gone
    REPORT_POSSIBLE_LOSS,   // the only replica may have lost records at its end, but nothing proves it
    REPORT_TRUNCATED,       // a follower has cut off committed records that its leader lacks
    REPORT_UNKNOWN_OUTCOME, // the leader has aborted a transaction that may have been committed
    REPORT_EMPTIED,         // a diverged follower has set its whole log aside
    REPORT_COPY,            // the log is a restored copy
    REPORT_EPOCHS,          // the log has higher leader epochs than the partition
    REPORT_LAST_EPOCH, // only the leader's last batch has one; a follower truncates or repairs that batch
    REPORT_LOSS,       // the replica lacks committed records, and must leave the ISR and ELR
    REPORT_CAUSES,
};

// The array of ReportLogs that carries a cause.
enum report_array { IN_REMOVALS, IN_ADOPTIONS, IN_LOSSES };
enum report_array report_array_of(enum report_cause cause);

enum report_state {
    REPORT_NONE,
    REPORT_DUE,     // the controller may not know yet
    REPORT_UNHEARD, // the controller is too old for it; it is repeated, but keeps no broker fenced
    REPORT_TAKEN,   // the controller has it, and the metadata does not show the outcome yet
};

// One cause on its way to the controller.
struct log_report {
    enum report_cause cause;
    enum report_state state;                      // REPORT_NONE: there is nothing to send
    struct kp_report_logs_request_adoption facts; // a removal has its range as start and end
    uint32_t loss_count;                          // a later loss needs a report of its own
    bool was_last;                                // the replica was the whole ISR, which it keeps without ELR
};

// Takes the lock, acts on the answer in report->state, and replaces *report with the next one. `version` is
// the metadata.version; 0 unknown. `assigning`: a loss is on its way as a directory assignment. False: the
// report has ended. Blocks.
bool partition_report_advance(struct partition *p, struct log_report *report, int version, bool assigning);

// Asserts that the transition is allowed.
void partition_report_move_locked(struct partition *p, enum report_cause cause, enum report_state to);
// Calls broker_ops.report_log if the replica has an assignment and work for a round, and none is under way.
void partition_report_queue_locked(struct partition *p);
// Ends the causes that a deleted replica no longer has. The controller still learns which records are gone.
void partition_report_deleted_locked(struct partition *p);

#define REMOVAL_END_UNKNOWN INT64_MAX // as the end of a removal; it is stored so
// The offsets [from, to) are gone. The controller lists them (losses.h).
void partition_report_removal_locked(struct partition *p, enum report_cause cause, log_offset from,
                                     log_offset to);
// Only stores such a removal, ahead of the cut that makes it.
void partition_store_removal_locked(struct partition *p, enum report_cause cause, log_offset from,
                                    log_offset to);
// Deletes a stored removal, unless its report is due.
void partition_drop_removal_locked(struct partition *p, enum report_cause cause);
// Reports the removals that an earlier process has stored. Call it after partition_set_restores.
void partition_resume_removals_locked(struct partition *p);

#endif
