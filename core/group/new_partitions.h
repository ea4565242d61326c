// SPDX-License-Identifier: Apache-2.0
// Gives a group the offset 0 in the partitions that appear while it reads their topic. Private to core/group.
//
// A consumer hears of a new partition up to minutes after the producers. Without an offset it would start at
// the end, which is the clients' default, and skip all that was written meanwhile. A partition is new to a
// group if
//
//   - it lies beyond the partition count that the group's offsets in the topic have stored, however long the
//     group has been away;
//   - it was added while a member was subscribed to the topic; or
//   - its topic is recent, and the group had members when it was created. A classic client resolves its
//     pattern itself, so its subscription names such a topic only later.
#ifndef KRAFT_GROUP_NEW_PARTITIONS_H
#define KRAFT_GROUP_NEW_PARTITIONS_H

#include "core/shard/shard.h"

struct group;

#define NO_TOPIC_ORDINAL UINT64_MAX

// Ordinals are those of topic_order.h.
struct recent_topics {
    uint64_t first;      // the ordinal from which topics are recent
    uint64_t next_first; // the same after `timer`
    struct shard_timer timer;
};

void new_partitions_activate(struct shard *s); // after the groups
void new_partitions_follow(struct shard *s, const struct image_delta *delta);
// Call it before the members get a new assignment.
void new_partitions_start(struct group *g);

#endif
