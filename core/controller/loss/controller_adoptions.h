// SPDX-License-Identifier: Apache-2.0
// Decisions about logs that a broker has adopted: a leader epoch above theirs, and which copy a partition
// uses.
#ifndef KRAFT_CONTROLLER_CONTROLLER_ADOPTIONS_H
#define KRAFT_CONTROLLER_CONTROLLER_ADOPTIONS_H

#include "core/controller/controller_priv.h"
#include "core/controller/loss/restores.h"

struct kp_report_logs_request_adoption;

// One entry of ReportLogs. KE_INVALID_UPDATE_VERSION: the broker must report it again.
enum kafka_error controller__take_adoption(struct controller *c, broker_id id,
                                           const struct kp_report_logs_request_adoption *in,
                                           struct record_list *records);
// A diverged new leader's log becomes the partition's, and the replicas with another log diverge.
void controller__elect_adopted(const struct partition_change *b, broker_id leader,
                               struct record_list *records);

#endif
