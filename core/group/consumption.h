// SPDX-License-Identifier: Apache-2.0
// What only the coordinator knows of a group's lag: which topics it still reads, and how often it commits.
// Private to core/group.
#ifndef KRAFT_GROUP_CONSUMPTION_H
#define KRAFT_GROUP_CONSUMPTION_H

#include "core/group/offsets.h"

struct consumption {
    time_ms now;
    enum {
        CONSUMERS_NONE,       // they have left, or only a tool has set the offsets
        CONSUMERS_OPAQUE,     // they are no members, or do not tell their topics
        CONSUMERS_SUBSCRIBED, // to `topics`
    } consumers;
    struct hmap topics; // names as keys
};

struct topic_consumption {
    bool abandoned;      // none of the members reads the topic, or there are none and its offsets are overdue
    int64_t interval_ms; // for the partitions that have none of their own; -1: unknown
};

// It borrows from the shard's scratch arena until it is closed.
void consumption_open(struct consumption *c, struct group *g, time_ms now);
void consumption_close(struct consumption *c);
struct topic_consumption consumption_of_topic(const struct consumption *c, const struct topic_offsets *t);
int64_t consumption_interval_ms(struct topic_consumption topic, const struct committed_offset *o);

#endif
