// SPDX-License-Identifier: Apache-2.0
// Tells the active controller about this broker's logs (ReportLogs): their losses, and what elections ask.
#ifndef KRAFT_SERVER_LOG_REPORTS_H
#define KRAFT_SERVER_LOG_REPORTS_H

#include "core/server/broker/broker.h"

struct controller_channel;
struct dir_assignments;
struct log_reports;

// On the broker loop, which it belongs to. `dirs` carries the losses for controllers without ReportLogs.
struct log_reports *log_reports_start(struct broker *b, struct node_loop *loop, struct controller_channel *ch,
                                      const struct dir_assignments *dirs);
void log_reports_stop(struct log_reports *r); // before the channel closes
void log_reports_free(struct log_reports *r); // after the loops and pools have ended; NULL is allowed

// broker_ops.report_loss. Any thread.
void log_reports_add_loss(struct log_reports *r, struct uuid topic_id, partition_id index);
// broker_ops.report_removal. Any thread.
struct removal;
void log_reports_add_removal(struct log_reports *r, struct uuid topic_id, partition_id index,
                             const struct removal *removal);
// broker_ops.report_adoption. Any thread.
void log_reports_add_adoption(struct log_reports *r, struct uuid topic_id, partition_id index);
// Whether a loss has yet to reach the controller, or to be removed from the disk after that.
bool log_reports_has_losses(const struct log_reports *r);
// The partitions have changed: the controller may want to compare logs.
void log_reports_wake(struct log_reports *r);

#endif
