// SPDX-License-Identifier: Apache-2.0
// Sums up, once a second, how long this leader's appends took to reach each replica.
//
// It visits only the partitions that were written to, or in which a follower has a backlog (backlog_meter.h).
// Replicas of one partition get the same bytes, so each is compared with the others there, and a busy
// partition makes none of them look slow.
#ifndef KRAFT_SERVER_REPLICATION_PACE_METER_H
#define KRAFT_SERVER_REPLICATION_PACE_METER_H

#include "core/protocol/gen/pace_report.h"
#include "core/server/broker/broker.h"

struct kp_describe_clients_response;
struct pace_meter;

// On `loop`, like `measured`, which is called after each second.
struct pace_meter *pace_meter_start(struct broker *b, struct node_loop *loop, void (*measured)(void *data),
                                    void *data);
void pace_meter_stop(struct pace_meter *m);
void pace_meter_free(struct pace_meter *m); // after the loops and pools have ended; NULL is allowed

void pace_meter_add(struct pace_meter *m, struct partition *p); // implements broker_ops.time_copies
// The leader's part of the report. Its rows are valid during this turn of the loop.
struct kp_pace_report pace_meter_report(const struct pace_meter *m);
// Fills in `waits`, the means of the last seconds. Any thread.
void pace_meter_list_waits(struct pace_meter *m, struct arena *arena,
                           struct kp_describe_clients_response *out);

#endif
