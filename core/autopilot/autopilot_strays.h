// SPDX-License-Identifier: Apache-2.0
// The rule for deleting strays, the logs that a returning broker has set aside.
//
// A stray may be the last copy of committed records. That of a deleted topic goes. Any other waits until its
// partition is whole and undamaged without it. Then it goes if every election after its last leader epoch is
// known to have been clean, or else if its broker finds all its records in the leader's log.
#ifndef KRAFT_AUTOPILOT_STRAYS_H
#define KRAFT_AUTOPILOT_STRAYS_H

#include "core/controller/controller.h"

struct kp_report_load_request;
struct kp_report_load_response;

// Fills the deletions and comparisons of the response. Reports that are older than `stale_ms` do not count.
void autopilot_judge_strays(struct controller *c, int64_t stale_ms, const struct kp_report_load_request *in,
                            struct kp_report_load_response *out);

#endif
