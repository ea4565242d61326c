// SPDX-License-Identifier: Apache-2.0
// The uniform assignor: evens out the number of partitions per member and leaves the rest where it is.
//
// With equal subscriptions the totals differ by at most one and the fewest possible partitions move.
// Otherwise each topic in turn passes partitions from its most loaded to its least loaded subscribers.
#include <stdlib.h>

#include "core/group/assignor.h"

#define BALANCE_PASSES_MAX 10 // over all topics; bounds the time spent on long chains of subscriptions

static int32_t *count_loads(const struct assignor_group *group, struct arena *scratch)
{
    int32_t *loads = arena_zalloc(scratch, (size_t)group->members_count * sizeof *loads);
    for (int32_t i = 0; i < group->topics_count; i++)
        for (int32_t p = 0; p < group->topics[i].partitions_count; p++)
            if (group->topics[i].owners[p] != ASSIGNOR_NO_OWNER)
                loads[group->topics[i].owners[p]]++;
    return loads;
}

// ---- equal subscriptions

// The remainder of the division goes first to members that would otherwise lose a partition.
static int32_t *make_quotas(const struct assignor_group *group, int32_t total, struct arena *scratch)
{
    int32_t share = total / group->members_count;
    int32_t extra = total % group->members_count;
    int32_t *quotas = count_loads(group, scratch);
    for (int32_t m = 0; m < group->members_count; m++) {
        bool more = extra > 0 && (quotas[m] > share || extra == group->members_count - m);
        quotas[m] = share + more;
        extra -= more;
    }
    return quotas;
}

struct loose_partition {
    int32_t *owner;
    int32_t sequence;
};

// By previous owner, so that a receiver waits for as few members as possible.
static int compare_loose(const void *left, const void *right)
{
    const struct loose_partition *a = left;
    const struct loose_partition *b = right;
    return *a->owner != *b->owner ? *a->owner - *b->owner : a->sequence - b->sequence;
}

static void assign_by_quota(const struct assignor_group *group, struct arena *scratch)
{
    int32_t total = 0;
    for (int32_t i = 0; i < group->topics_count; i++)
        total += group->topics[i].partitions_count;
    int32_t *room = make_quotas(group, total, scratch);
    struct loose_partition *loose = arena_alloc(scratch, (size_t)total * sizeof *loose);
    int32_t count = 0;
    for (int32_t i = 0; i < group->topics_count; i++) {
        int32_t *owners = group->topics[i].owners;
        for (int32_t p = 0; p < group->topics[i].partitions_count; p++) {
            if (owners[p] != ASSIGNOR_NO_OWNER && room[owners[p]] > 0) {
                room[owners[p]]--;
            } else {
                loose[count] = (struct loose_partition){&owners[p], count};
                count++;
            }
        }
    }
    qsort(loose, (size_t)count, sizeof *loose, compare_loose);
    for (int32_t i = 0, m = 0; i < count; i++) {
        while (room[m] == 0)
            m++;
        *loose[i].owner = m;
        room[m]--;
    }
}

// ---- different subscriptions

struct ranked {
    int32_t load; // when the topic's turn began
    int32_t member;
};

struct balancer {
    int32_t *loads;       // by member, over all topics
    struct ranked *order; // the current topic's subscribers, least loaded first
    int32_t lightest;     // position in `order` of the next receiver
    int32_t *top;         // by member: its highest partition of the current topic, or -1
    int32_t *below;       // by partition: the same owner's next lower partition, or -1
};

static int compare_ranked(const void *left, const void *right)
{
    const struct ranked *a = left;
    const struct ranked *b = right;
    return a->load != b->load ? a->load - b->load : a->member - b->member;
}

// Topics with the most partitions per subscriber leave the least choice, so they come first.
static int compare_topics(const void *left, const void *right)
{
    const struct assignor_topic *a = left;
    const struct assignor_topic *b = right;
    int64_t denser = (int64_t)a->partitions_count * b->subscribers_count -
                     (int64_t)b->partitions_count * a->subscribers_count;
    if (denser != 0)
        return denser > 0 ? -1 : 1;
    if (a->subscribers_count != b->subscribers_count)
        return a->subscribers_count - b->subscribers_count;
    return uuid_compare(a->id, b->id);
}

static void begin_topic(struct balancer *b, const struct assignor_topic *t)
{
    for (int32_t i = 0; i < t->subscribers_count; i++) {
        b->order[i] = (struct ranked){b->loads[t->subscribers[i]], t->subscribers[i]};
        b->top[t->subscribers[i]] = -1;
    }
    qsort(b->order, (size_t)t->subscribers_count, sizeof *b->order, compare_ranked);
    b->lightest = 0;
}

// Receivers fill up level by level, so the next one is either the neighbor or the first again.
static void give_to_lightest(struct balancer *b, const struct assignor_topic *t, int32_t partition)
{
    int32_t member = b->order[b->lightest++].member;
    t->owners[partition] = member;
    b->loads[member]++;
    if (b->lightest == t->subscribers_count || b->loads[b->order[b->lightest].member] >= b->loads[member])
        b->lightest = 0;
}

static int32_t heaviest_owner_load(const struct balancer *b, const struct assignor_topic *t)
{
    int32_t load = 0;
    for (int32_t i = 0; i < t->subscribers_count; i++)
        if (b->top[t->subscribers[i]] >= 0 && b->loads[t->subscribers[i]] > load)
            load = b->loads[t->subscribers[i]];
    return load;
}

// Returns whether a partition moved.
static bool balance_topic(struct balancer *b, const struct assignor_topic *t)
{
    begin_topic(b, t);
    for (int32_t p = 0; p < t->partitions_count; p++) {
        b->below[p] = b->top[t->owners[p]];
        b->top[t->owners[p]] = p;
    }
    bool moved = false;
    for (int32_t level; (level = heaviest_owner_load(b, t)) > 0;) {
        for (int32_t i = t->subscribers_count - 1; i >= 0; i--) {
            int32_t donor = b->order[i].member;
            int32_t partition = b->top[donor];
            if (partition < 0 || b->loads[donor] != level)
                continue;
            if (level - b->loads[b->order[b->lightest].member] <= 1)
                return moved;
            b->top[donor] = b->below[partition];
            b->loads[donor]--;
            give_to_lightest(b, t, partition);
            moved = true;
        }
    }
    return moved;
}

static void assign_by_balancing(const struct assignor_group *group, struct arena *scratch)
{
    struct assignor_topic *topics =
        arena_dup(scratch, group->topics, (size_t)group->topics_count * sizeof *topics);
    qsort(topics, (size_t)group->topics_count, sizeof *topics, compare_topics);
    struct balancer b = {.loads = count_loads(group, scratch),
                         .order = arena_alloc(scratch, (size_t)group->members_count * sizeof *b.order),
                         .top = arena_alloc(scratch, (size_t)group->members_count * sizeof *b.top)};
    int32_t widest = 0;
    for (int32_t i = 0; i < group->topics_count; i++) {
        begin_topic(&b, &topics[i]);
        for (int32_t p = 0; p < topics[i].partitions_count; p++)
            if (topics[i].owners[p] == ASSIGNOR_NO_OWNER)
                give_to_lightest(&b, &topics[i], p);
        if (topics[i].partitions_count > widest)
            widest = topics[i].partitions_count;
    }
    b.below = arena_alloc(scratch, (size_t)widest * sizeof *b.below);
    bool moved = true;
    for (int pass = 0; moved && pass < BALANCE_PASSES_MAX; pass++) {
        moved = false;
        for (int32_t i = 0; i < group->topics_count; i++)
            moved |= balance_topic(&b, &topics[i]);
    }
}

static void assign(const struct assignor_group *group, struct arena *scratch)
{
    if (group->topics_count == 0)
        return;
    if (group->homogeneous)
        assign_by_quota(group, scratch);
    else
        assign_by_balancing(group, scratch);
}

const struct assignor assignor_uniform = {
    "uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor", assign};
