// SPDX-License-Identifier: Apache-2.0
// The controller's operations on the history (history.h).
#ifndef KRAFT_CONTROLLER_CONTROLLER_HISTORY_H
#define KRAFT_CONTROLLER_CONTROLLER_HISTORY_H

#include "core/controller/controller.h"

struct event;
struct kp_alter_history_request;
struct kp_alter_history_response;
struct kp_describe_history_request;
struct kp_describe_history_response;
struct kp_report_history_request;
struct kp_report_history_response;

enum history_action { HISTORY_UNDO, HISTORY_ACCEPT };

// Begins the last part of a removal's outcome, which holds only if its undo creates a topic.
#define OUTCOME_OF_RECORDS "The records that were removed"

struct slice controller_describe_event(struct controller *c, const struct event *e);
// The id of the event whose undo has created a topic; -1 if none has.
log_offset controller_undone_event(const struct image *image, struct uuid topic);
void controller_describe_history(struct controller *c, const struct kp_describe_history_request *in,
                                 struct kp_describe_history_response *out);
void controller_alter_history(struct controller *c, const struct kp_alter_history_request *in,
                              struct kp_alter_history_response *out, struct record_list *records);
void controller_report_history(struct controller *c, const struct kp_report_history_request *in,
                               struct kp_report_history_response *out, struct record_list *records);
// Moves undos on, and deletes the events whose time is over. Returns the milliseconds until it is due
// again, unless an undo begins meanwhile.
int64_t controller_sweep_history(struct controller *c, struct record_list *records);

#endif
