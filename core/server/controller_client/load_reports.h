// SPDX-License-Identifier: Apache-2.0
// Tells the active controller about this broker's load (ReportLoad), and does what the autopilot answers.
#ifndef KRAFT_SERVER_LOAD_REPORTS_H
#define KRAFT_SERVER_LOAD_REPORTS_H

#include "core/server/broker/broker.h"

struct controller_channel;
struct load_reports;

// On the broker loop, which it belongs to.
struct load_reports *load_reports_start(struct broker *b, struct node_loop *loop,
                                        struct controller_channel *ch);
void load_reports_stop(struct load_reports *r); // before the channel closes
void load_reports_free(struct load_reports *r); // after the loops and pools have ended; NULL is allowed

#endif
