// SPDX-License-Identifier: Apache-2.0
// What stopping a node now would do to partitions and to the quorum.
#ifndef KRAFT_MONITOR_RESTART_CHECK_H
#define KRAFT_MONITOR_RESTART_CHECK_H

#include "core/controller/restart_risk.h"
#include "core/monitor/monitor_priv.h"

struct restart_blockers {
    int64_t partitions[RISK_NONE];
    bool quorum;  // it has no majority, or would lose it
    bool blocked; // by the quorum or an avoidable risk
};

// From the latest survey. /can-restart (restart_check_start) asks the active controller instead.
struct restart_blockers restart_check_estimate(const struct monitor *m, node_id node);
void restart_check_cancel_all(struct monitor *m);

#endif
