// SPDX-License-Identifier: Apache-2.0
// The range assignor: each topic is cut into one run of partitions per subscriber.
//
// Static members come first, by instance id, so a restart does not change their ranges.
#include <stdlib.h>

#include "core/group/assignor.h"

// Java orders strings by UTF-16 unit, which puts U+E000..U+FFFF after the four-byte characters.
static int utf16_rank(uint8_t byte)
{
    return byte == 0xEE || byte == 0xEF ? byte + 0x100 : byte;
}

static int compare_as_java(struct slice a, struct slice b)
{
    for (size_t i = 0; i < a.len && i < b.len; i++)
        if (a.data[i] != b.data[i])
            return utf16_rank(a.data[i]) - utf16_rank(b.data[i]);
    return (a.len > b.len) - (a.len < b.len);
}

struct ranked {
    bool dynamic;
    struct slice name; // instance id, else member id
    int32_t member;
};

static int compare_ranked(const void *left, const void *right)
{
    const struct ranked *a = left;
    const struct ranked *b = right;
    return a->dynamic != b->dynamic ? a->dynamic - b->dynamic : compare_as_java(a->name, b->name);
}

static void rank_subscribers(const struct assignor_group *group, const struct assignor_topic *t,
                             struct ranked *order)
{
    for (int32_t i = 0; i < t->subscribers_count; i++) {
        const struct assignor_member *m = &group->members[t->subscribers[i]];
        bool dynamic = slice_is_null(m->instance_id);
        order[i] = (struct ranked){dynamic, dynamic ? m->id : m->instance_id, t->subscribers[i]};
    }
    qsort(order, (size_t)t->subscribers_count, sizeof *order, compare_ranked);
}

static void assign(const struct assignor_group *group, struct arena *scratch)
{
    struct ranked *order = arena_alloc(scratch, (size_t)group->members_count * sizeof *order);
    for (int32_t i = 0; i < group->topics_count; i++) {
        const struct assignor_topic *t = &group->topics[i];
        if (i == 0 || !group->homogeneous)
            rank_subscribers(group, t, order);
        int32_t share = t->partitions_count / t->subscribers_count;
        int32_t longer = t->partitions_count % t->subscribers_count;
        for (int32_t rank = 0, p = 0; p < t->partitions_count; rank++)
            for (int32_t end = p + share + (rank < longer); p < end; p++)
                t->owners[p] = order[rank].member;
    }
}

const struct assignor assignor_range = {"range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor",
                                        assign};
