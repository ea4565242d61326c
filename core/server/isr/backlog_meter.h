// SPDX-License-Identifier: Apache-2.0
// Adds up what each follower lacks in the partitions whose ISR it is not in, and how fast it copies them.
//
// It is a part of the latency meter, and is used by one thread at a time.
#ifndef KRAFT_SERVER_ISR_BACKLOG_METER_H
#define KRAFT_SERVER_ISR_BACKLOG_METER_H

#include "core/base/hmap.h"
#include "core/protocol/gen/pace_report.h"
#include "core/server/partition/partition.h"

struct backlog_meter {
    struct hmap followers; // broker id -> struct follower_backlog
};

void backlog_meter_init(struct backlog_meter *m);
void backlog_meter_fini(struct backlog_meter *m);
// Once in a window, for a partition that this broker leads. Returns whether a follower has a backlog there.
bool backlog_meter_read_locked(struct backlog_meter *m, struct partition *p, mono_us now);
// Ends the window. Writes up to LATENCY_REPLICAS_MAX rows, and returns their number.
int32_t backlog_meter_sum_up(struct backlog_meter *m, mono_us now, struct kp_pace_report_backlog *rows);

#endif
