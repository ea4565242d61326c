// SPDX-License-Identifier: Apache-2.0
// What group coordinators report about the events of topics (positions.h). For core/controller only.
#ifndef KRAFT_CONTROLLER_POSITION_REPORTS_H
#define KRAFT_CONTROLLER_POSITION_REPORTS_H

#include "core/controller/undo/event_kind.h"
#include "core/controller/undo/positions.h"

#define POSITIONS_EVENT_BYTES_MAX (4U << 20) // in one event, which every change of a detail copies
#define POSITIONS_TYPE_BYTES_MAX (16U << 20) // in all events of a type

// Adds the positions of a report to the list. False: it is malformed.
bool position_reports_decode(const struct kp_report_history_request *in, struct positions *list);

// The first takes REPORT_POSITIONS and REPORT_SHARE_POSITIONS, and the others REPORT_RESTORED and
// REPORT_ABSENT. One that comes too late is accepted and ignored.
enum kafka_error position_reports_store(struct controller *c, const struct kp_report_history_request *in,
                                        struct record_list *records);
enum kafka_error position_reports_pending(struct controller *c, const struct kp_report_history_request *in,
                                          struct record_list *records);
enum kafka_error position_reports_restored(struct controller *c, const struct kp_report_history_request *in,
                                           struct record_list *records);
enum kafka_error position_reports_absent(struct controller *c, const struct kp_report_history_request *in,
                                         struct record_list *records);

#endif
