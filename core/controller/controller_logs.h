// SPDX-License-Identifier: Apache-2.0
// Decisions about the state of replicas' logs: losses, and the answers that elections compare.
#ifndef KRAFT_CONTROLLER_CONTROLLER_LOGS_H
#define KRAFT_CONTROLLER_CONTROLLER_LOGS_H

#include "core/base/log_loss.h"
#include "core/controller/controller.h"

struct kp_report_logs_request;
struct kp_report_logs_response;

// ReportLogs: takes losses and answers, elects where that settles it, and lists the logs still wanted.
void controller_report_logs(struct controller *c, const struct kp_report_logs_request *in,
                            struct kp_report_logs_response *out, struct record_list *records);
// Asks the replicas that an unclean ElectLeaders would compare. True: some have yet to answer.
bool controller_prepare_elections(struct controller *c, const struct kp_elect_leaders_request *in);
// Takes a replica that lacks committed records out of the ISR and the ELR, and ends the partition epoch.
// Returns the leader after that. If there is none, the log is marked as lost, and `loss` is stored.
broker_id controller__retire_log(struct controller *c, const struct image_topic *t, partition_id index,
                                 broker_id id, struct log_loss loss, struct record_list *records);

#endif
