// SPDX-License-Identifier: Apache-2.0
// The problems in the figures that nodes report. A node applies these rules to itself, and the console
// and kraft-admin apply them to nodes that are too old for DescribeProblems.
#ifndef KRAFT_HEALTH_REPORT_PROBLEMS_H
#define KRAFT_HEALTH_REPORT_PROBLEMS_H

#include "core/base/broker_list.h"
#include "core/health/problems.h"
#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "core/protocol/gen/describe_tier_response.h"
#include "core/protocol/mirror_report.h"

#define VOTER_BEHIND_MS 2000   // the default of controller.quorum.fetch.timeout.ms
#define VOTER_LAG_MS 10000     // for one that answers; by then a leader that is slow has been found
#define VOTERS_FOR_A_FAILURE 3 // fewer do not survive one
#define UPLOAD_LATE_MS 900000  // as in the alert KraftTierUploadsLate

enum disk_state { DISK_FINE, DISK_LOW, DISK_FULL, DISK_OFFLINE };

static inline bool has_blocked_dead_letters(const struct kp_describe_broker_stats_response_share_window *w)
{
    return w->dead_letter_error_code != 0 && w->dead_letters_pending > 0;
}

// The ids of the voters; none if `q` is NULL.
struct broker_list voters_of_quorum(const struct kp_describe_quorum_response_partition_data *q,
                                    struct arena *arena);
// `now` is the leader's time. `recovered`: the quorum was founded anew after a disaster.
void problems_of_quorum(struct problems *list, const struct kp_describe_quorum_response_partition_data *q,
                        time_ms now, bool recovered);
// Disks, dead letters, and transactions that have been open for `blocking_ms`.
void problems_of_stats(struct problems *list, const struct kp_describe_broker_stats_response *stats,
                       int64_t blocking_ms);
void problems_of_tier(struct problems *list, broker_id broker, const struct kp_describe_tier_response *tier);
// `merged`: the report joins those of all brokers that answer, so every partition should have a state.
void problems_of_mirror(struct problems *list, const mirror_report *m, bool merged);

#endif
