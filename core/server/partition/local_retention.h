// SPDX-License-Identifier: Apache-2.0
// Local retention: a replica of a tiered partition gives up the segments that the store has.
#ifndef KRAFT_SERVER_LOCAL_RETENTION_H
#define KRAFT_SERVER_LOCAL_RETENTION_H

#include "core/server/partition/partition.h"

// Rolls an overdue active segment and moves the local start; the retention step that follows removes the
// segments. Does nothing unless the partition is tiered. Blocks: call it on a pool, with no lock held.
void local_retention_run(struct partition *p, time_ms now, struct wake_list *wl);

#endif
