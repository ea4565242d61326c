// SPDX-License-Identifier: Apache-2.0
// Sums up, once a second, how long this leader's appends took to reach each replica.
//
// It visits only the partitions that were written to, or in which a follower has a backlog (backlog_meter.h).
// Replicas of one partition get the same bytes, so each is compared with the others there, and a busy
// partition makes none of them look slow.
#ifndef KRAFT_SERVER_ISR_LATENCY_METER_H
#define KRAFT_SERVER_ISR_LATENCY_METER_H

#include "core/protocol/gen/pace_report.h"
#include "core/server/broker/broker.h"

struct kp_describe_clients_response;
struct latency_meter;

// On `loop`, like `measured`, which is called after each second.
struct latency_meter *latency_meter_start(struct broker *b, struct node_loop *loop,
                                          void (*measured)(void *data), void *data);
void latency_meter_stop(struct latency_meter *m);
void latency_meter_free(struct latency_meter *m); // after the loops and pools have ended; NULL is allowed

void latency_meter_add(struct latency_meter *m, struct partition *p); // implements broker_ops.time_copies
// The leader's part of the report. Its rows are valid during this turn of the loop.
struct kp_pace_report latency_meter_report(const struct latency_meter *m);
// Fills in `waits`, the means of the last seconds. Any thread.
void latency_meter_list_waits(struct latency_meter *m, struct arena *arena,
                              struct kp_describe_clients_response *out);

#endif
