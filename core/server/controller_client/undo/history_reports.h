// SPDX-License-Identifier: Apache-2.0
// Sends this broker's part of the history (core/controller/undo/history.h) to the active controller.
#ifndef KRAFT_SERVER_HISTORY_REPORTS_H
#define KRAFT_SERVER_HISTORY_REPORTS_H

#include "core/server/broker/broker.h"

struct controller_channel;
struct kp_report_history_request;

#define HISTORY_REPORT_MS 5000 // longest wait for the controller

// broker_ops.report_history. `ch` belongs to `ch_loop`.
void history_report(struct broker *b, struct node_loop *ch_loop, struct controller_channel *ch,
                    struct node_loop *loop, const struct kp_report_history_request *report, void *data,
                    void (*done)(void *data, int16_t error));

#endif
