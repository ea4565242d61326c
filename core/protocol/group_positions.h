// SPDX-License-Identifier: Apache-2.0
// Reads a group's positions from a response, alike for every kind of group.
//
// A *position* is the offset from which a group has yet to work in a partition. That of a share group is its
// start offset, which DescribeShareGroupOffsets tells. That of a classic, consumer or streams group is its
// committed offset, which OffsetFetch tells.
#ifndef KRAFT_PROTOCOL_GROUP_POSITIONS_H
#define KRAFT_PROTOCOL_GROUP_POSITIONS_H

#include "core/base/broker_list.h"
#include "core/base/types.h"
#include "core/protocol/gen/describe_share_group_offsets_response.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_fetch_response.h"

typedef struct kp_offset_fetch_response_offset_fetch_response_group group_commits;
typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_group
    group_starts;

bool listed_group_is_share(const struct kp_list_groups_response_listed_group *g);

// The partitions of __consumer_offsets that the brokers' lists of groups cover together. While such a
// partition has no leader, or changes it, no broker lists its groups, and none reports an error. Zeroed, it
// is empty.
struct group_coverage {
    bool *is_listed;
    int32_t count;
    bool is_unknown; // nothing tells what one of the lists covers
};
// The request must have had KP_TAG_MIRROR. Apache Kafka ignores that, so its lists are
// taken to cover what they lead. `leaders` has the leader of each partition, or is empty for a user who may
// not describe the topic.
void group_coverage_add(struct group_coverage *c, const struct kp_list_groups_response *list,
                        broker_id lister, struct broker_list leaders, struct arena *arena);
partition_id group_coverage_first_gap(const struct group_coverage *c); // -1: none is known

// It points into the response.
struct group_position {
    struct slice topic;
    partition_id partition;
    int16_t error;
    log_offset offset;     // negative: the group has no position there
    leader_epoch epoch;    // that is stored with the position
    struct slice metadata; // null for a share group
    const struct kp_unknown_tags *tags;
};

struct position_walk {
    struct slice group;
    int16_t error;            // of the whole group
    struct group_position at; // once position_walk_next has returned true

    const group_commits *commits; // one of these two is NULL
    const group_starts *starts;
    int32_t topic, partition; // where the next position is in the response
};

struct position_walk position_walk_of_commits(const group_commits *g);
struct position_walk position_walk_of_starts(const group_starts *g);
bool position_walk_next(struct position_walk *w);

#endif
