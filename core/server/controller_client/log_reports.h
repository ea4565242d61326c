// SPDX-License-Identifier: Apache-2.0
// Tells the active controller about this broker's logs (ReportLogs): their reports, and what elections ask.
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

// broker_ops.report_log. Any thread.
void log_reports_add(struct log_reports *r, struct partition *p);
// Whether a report has yet to reach the controller, or to be removed from the disk after that.
bool log_reports_are_due(const struct log_reports *r);
// The partitions have changed: the controller may want to compare logs.
void log_reports_wake(struct log_reports *r);

#endif
