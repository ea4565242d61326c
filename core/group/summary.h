// SPDX-License-Identifier: Apache-2.0
// Lists a shard's groups with their members and offsets, for monitoring.
#ifndef KRAFT_GROUP_SUMMARY_H
#define KRAFT_GROUP_SUMMARY_H

#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/shard/shard.h"

#define GROUP_SUMMARY_ROWS_MIN 20000                // groups that are listed however few offsets may be
#define GROUP_SUMMARY_ASSIGNMENT_BYTES (512u << 10) // of all members' assignments together

struct group_summary {
    struct kp_describe_broker_stats_response *out; // groups and what was left out are filled
    struct arena *arena;                           // holds them
    time_ms now;
    bool detailed;                      // with the causes of rebalances
    size_t capacity;                    // of out->groups
    int32_t offsets_left, members_left; // how many more may be listed
    int32_t groups_max;                 // with members, and as many without
    int32_t groups_listed[2];           // without members, and with
    size_t assignment_bytes;            // listed so far
};

void group_summarize(struct shard *s, struct group_summary *summary); // changes nothing in the shard

#endif
