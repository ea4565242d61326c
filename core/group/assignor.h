// SPDX-License-Identifier: Apache-2.0
// Server-side assignors of the consumer protocol (KIP-848): they choose an owner for every partition.
#ifndef KRAFT_GROUP_ASSIGNOR_H
#define KRAFT_GROUP_ASSIGNOR_H

#include "core/base/arena.h"
#include "core/base/uuid.h"

#define ASSIGNORS_COUNT 2
#define ASSIGNOR_NO_OWNER (-1)

struct assignor_member {
    struct slice id;
    struct slice instance_id; // null for a dynamic member
};

// Members are named by their index in assignor_group.members.
struct assignor_topic {
    struct uuid id;
    int32_t *subscribers;      // ascending; topics may share one array
    int32_t subscribers_count; // at least 1
    int32_t
        *owners; // by partition. In: the previous owner if it still subscribes, else none. Out: the new one
    int32_t partitions_count;
};

struct assignor_group {
    struct assignor_member *members;
    struct assignor_topic *topics;
    int32_t members_count, topics_count;
    bool homogeneous; // every member subscribes to every topic
};

struct assignor {
    const char *name;       // as in group.remote.assignor
    const char *class_name; // Kafka's class, which group.consumer.assignors may name instead
    void (*assign)(const struct assignor_group *group, struct arena *scratch);
};

extern const struct assignor assignor_uniform; // balances the members' totals and moves few partitions
extern const struct assignor assignor_range;   // gives a member the same range of each topic

static inline const struct assignor *assignor_find(struct slice name)
{
    const struct assignor *all[ASSIGNORS_COUNT] = {&assignor_uniform, &assignor_range};
    for (int i = 0; i < ASSIGNORS_COUNT; i++)
        if (slice_equal_str(name, all[i]->name) || slice_equal_str(name, all[i]->class_name))
            return all[i];
    return NULL;
}

#endif
