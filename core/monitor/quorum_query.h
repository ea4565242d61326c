// SPDX-License-Identifier: Apache-2.0
// One DescribeQuorum request to the active controller.
#ifndef KRAFT_MONITOR_QUORUM_QUERY_H
#define KRAFT_MONITOR_QUORUM_QUERY_H

#include "core/health/report_problems.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "core/server/controller_client/controller_channel.h"

#define QUORUM_QUERY_MS 2000

typedef struct kp_describe_quorum_response_partition_data quorum_report;
typedef struct kp_describe_quorum_response_replica_state quorum_replica;

struct quorum_query {
    struct channel_request request; // controller_channel_cancel takes it back
    struct arena *arena;            // holds the answer
    bool with_observers;            // else they may be left out
    void (*done)(struct quorum_query *q);
    const quorum_report *state; // NULL: no active controller answered
    time_ms leader_time;        // of the answer, on the leader's clock
};

void quorum_query_send(struct quorum_query *q,
                       struct controller_channel *channel); // needs `arena` and `done`

struct quorum_count {
    int32_t voters, needed; // all, and a majority
    int32_t caught_up;      // voters that had the whole log at `since` or later
    int32_t others;         // the same without `node`
    bool is_voter;          // `node` is one
};
struct quorum_count quorum_query_count(const quorum_report *state, time_ms since, node_id node);

#endif
