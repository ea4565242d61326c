// SPDX-License-Identifier: Apache-2.0
// Lists the stored positions of a shard's share partitions, for monitoring.
#ifndef KRAFT_SHARE_STATE_SUMMARY_H
#define KRAFT_SHARE_STATE_SUMMARY_H

#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/shard/shard.h"

struct share_state_summary {
    struct kp_describe_broker_stats_response *out; // its share states are filled
    struct arena *arena;                           // holds them
    int32_t limit;                                 // of out->share_states; the rest is only counted
    size_t capacity;                               // of out->share_states
};

void share_state_summarize(struct shard *s,
                           struct share_state_summary *summary); // changes nothing in the shard

#endif
