// SPDX-License-Identifier: Apache-2.0
// What stopping one in-sync replica does to a partition. Shared by kraft-admin and the HTTP listener.
#ifndef KRAFT_CONTROLLER_RESTART_RISK_H
#define KRAFT_CONTROLLER_RESTART_RISK_H

#include "core/base/types.h"

#define RISK_PARTITIONS_LISTED 128 // of each risk in JSON

enum restart_risk {
    RISK_OFFLINE,
    RISK_UNDER_MIN_ISR,
    RISK_UNDER_MARGIN,
    RISK_SINGLE_REPLICA,
    RISK_NO_SPARE_REPLICA,
    RISK_NONE
};

struct restart_risk_info {
    const char *name;
    const char *effect; // follows "N partitions "
    bool avoidable;     // waiting can remove it, so it blocks a restart
};
extern const struct restart_risk_info restart_risks[RISK_NONE];

// `margin`: in-sync replicas that should remain above `min_isr`.
enum restart_risk restart_risk_of(int32_t replicas, int32_t in_sync, int32_t min_isr, int32_t margin);

#endif
