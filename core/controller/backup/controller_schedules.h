// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about reports of backups, and about schedules that have stopped (backup_log.h).
#ifndef KRAFT_CONTROLLER_SCHEDULES_H
#define KRAFT_CONTROLLER_SCHEDULES_H

#include "core/controller/controller.h"

#define SCHEDULE_ENTRY_TYPE "backups_stopped" // in the history

struct kp_alter_history_request;
struct kp_alter_history_response;
struct kp_describe_history_response;
struct kp_report_backup_request;
struct kp_report_backup_response;

void controller_report_backup(struct controller *c, const struct kp_report_backup_request *in,
                              struct kp_report_backup_response *out, struct record_list *records);

// A stopped schedule is an entry of the history, so that an operator can accept it. The caller of these two
// must have checked that the user may describe the cluster.

// Appends the entry with that id, or all for -1.
void controller_list_stopped_schedules(struct controller *c, log_offset id,
                                       struct kp_describe_history_response *out);
// False: the request is about no such entry. Otherwise it sets the error in `out`.
bool controller_alter_stopped_schedule(struct controller *c, const struct kp_alter_history_request *in,
                                       struct kp_alter_history_response *out, struct record_list *records);

#endif
