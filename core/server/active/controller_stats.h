// SPDX-License-Identifier: Apache-2.0
// What a controller counts for the metrics endpoint. Its loop writes, and any thread may read.
#ifndef KRAFT_SERVER_CONTROLLER_STATS_H
#define KRAFT_SERVER_CONTROLLER_STATS_H

#include "core/base/metrics.h"
#include "core/controller/forced_removal.h"

#define DEMOTED_STATS_MAX 64

struct demoted_stats {
    _Atomic int32_t broker;
    _Atomic int64_t behind_bytes, stop_ms; // as in struct broker_backlog; a time of -1 is not known
};

// Histograms are in microseconds.
struct controller_stats {
    _Atomic uint64_t unclean_elections;
    _Atomic uint64_t fencings[FENCE_REASON_COUNT];
    _Atomic uint64_t isr_removals[FORCED_REMOVAL_COUNT];
    _Atomic uint64_t autopilot_moves;   // that it has planned to make
    _Atomic int64_t autopilot_proposed; // that it only advises
    _Atomic int64_t autopilot_blocked;  // waits that need an operator
    struct demoted_stats demoted[DEMOTED_STATS_MAX];
    _Atomic int32_t demoted_count;
    struct metric_histogram queue_time;    // of an operation, until it is decided
    struct metric_histogram decide_time;   // of an operation
    struct metric_histogram commit_time;   // of a batch, from its proposal
    struct metric_histogram election_time; // for which no leader was known
    uint64_t leaderless_since;             // 0 while a leader is known; for the loop only
};

#endif
