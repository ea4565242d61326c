// SPDX-License-Identifier: Apache-2.0
// The risks of a restart and the rule that picks one.
#include "core/controller/restart_risk.h"

const struct restart_risk_info restart_risks[RISK_NONE] = {
    [RISK_OFFLINE] = {"offline", "would go offline: no other replica is in sync", true},
    [RISK_UNDER_MIN_ISR] = {"under_min_isr", "would be below min.insync.replicas and reject acks=all", true},
    [RISK_UNDER_MARGIN] = {"under_margin", "would have fewer spare in-sync replicas than the margin", true},
    [RISK_SINGLE_REPLICA] = {"single_replica", "will be offline meanwhile: there is only one replica", false},
    [RISK_NO_SPARE_REPLICA] = {"no_spare_replica",
                               "will reject acks=all meanwhile: min.insync.replicas needs every replica",
                               false},
};

enum restart_risk restart_risk_of(int32_t replicas, int32_t in_sync, int32_t min_isr, int32_t margin)
{
    int32_t left = in_sync - 1;
    if (left == 0)
        return replicas == 1 ? RISK_SINGLE_REPLICA : RISK_OFFLINE;
    if (left < min_isr)
        return in_sync == replicas ? RISK_NO_SPARE_REPLICA : RISK_UNDER_MIN_ISR;
    return left < min_isr + margin ? RISK_UNDER_MARGIN : RISK_NONE;
}
