// SPDX-License-Identifier: Apache-2.0
// Reconciliation: moves one member toward its target without ever giving a partition two owners.
#include "core/group/consumer.h"

// ---- ownership

// Topic ids are random, so keys of different topics do not meet.
static uint64_t owner_key(const struct assigned_partition *p)
{
    return uuid_hash(p->topic) + (uint32_t)p->index;
}

static bool owned_by_another(const struct consumer_member *m, const struct assigned_partition *p)
{
    const struct consumer_member *owner = hmap_get_u64(&m->group->owners, owner_key(p));
    return owner && owner != m;
}

static void claim(struct consumer_member *m, const struct partition_set *set)
{
    for (int32_t i = 0; i < set->count; i++)
        hmap_put_u64(&m->group->owners, owner_key(&set->items[i]), m);
}

static void release(struct consumer_member *m, const struct partition_set *set)
{
    for (int32_t i = 0; i < set->count; i++)
        if (!owned_by_another(m, &set->items[i]))
            hmap_remove_u64(&m->group->owners, owner_key(&set->items[i]));
}

void consumer_claim_partitions(struct consumer_member *m)
{
    claim(m, &m->current.assigned);
    claim(m, &m->current.revoking);
}

void consumer_release_partitions(struct consumer_member *m)
{
    release(m, &m->current.assigned);
    release(m, &m->current.revoking);
}

bool consumer_awaits_release(const struct consumer_member *m)
{
    for (int32_t i = 0; i < m->target.count; i++)
        if (owned_by_another(m, &m->target.items[i]))
            return true;
    return false;
}

// ---- the next assignment

// The target may be older than the subscription, so both are consulted.
static bool subscribes(const struct consumer_member *m, struct uuid topic)
{
    const struct image_topic *t = image_topic(m->group->group->shard->image, topic);
    if (!t)
        return false;
    const struct resolved_regex *r = consumer_find_regex(m->group, m->regex);
    return name_set_has(&m->topics, topic_name(t)) || (r && name_set_has(&r->topics, topic_name(t)));
}

// A client that reports nothing is assumed to own what it had.
static bool still_owns(const struct partition_set *owned, const struct partition_set *set)
{
    return set->count > 0 && (!owned || partition_set_count_common(owned, set) > 0);
}

// Splits the assigned partitions into those that stay, being subscribed and in `wanted`, and those to revoke.
static void split(const struct consumer_member *m, const struct partition_set *wanted,
                  struct member_assignment *next)
{
    for (int32_t i = 0; i < m->current.assigned.count; i++) {
        struct assigned_partition p = m->current.assigned.items[i];
        bool stays = partition_set_find(wanted, p.topic, p.index) && subscribes(m, p.topic);
        partition_set_add(stays ? &next->assigned : &next->revoking, p);
    }
}

static void enter_target_epoch(const struct consumer_member *m, struct member_assignment *next)
{
    next->epoch = m->group->target_epoch;
    next->state = MEMBER_STABLE;
    for (int32_t i = 0; i < m->target.count; i++) {
        struct assigned_partition p = m->target.items[i];
        if (partition_set_find(&m->current.assigned, p.topic, p.index) || !subscribes(m, p.topic))
            continue;
        p.epoch = next->epoch;
        if (owned_by_another(m, &p))
            next->state = MEMBER_UNRELEASED;
        else
            partition_set_add(&next->assigned, p);
    }
    partition_set_sort(&next->assigned);
}

// Takes over `next`. Returns whether the assigned partitions changed.
static bool install(struct consumer_member *m, const struct member_assignment *next)
{
    struct member_assignment *now = &m->current;
    bool reassigned = !partition_set_equal(&now->assigned, &next->assigned);
    bool changed = reassigned || now->state != next->state || now->epoch != next->epoch ||
                   now->previous_epoch != next->previous_epoch ||
                   !partition_set_equal(&now->revoking, &next->revoking);
    consumer_release_partitions(m);
    partition_set_free(&now->assigned);
    partition_set_free(&now->revoking);
    *now = *next;
    consumer_claim_partitions(m);
    if (!changed)
        return false;
    consumer_write_assignment(m);
    if (now->state == MEMBER_UNREVOKED)
        consumer_start_rebalance_timer(m);
    else
        shard_timer_stop(m->group->group->shard, &m->rebalance);
    return reassigned;
}

bool consumer_reconcile(struct consumer_member *m, bool resubscribed, const struct partition_set *owned)
{
    const struct member_assignment *now = &m->current;
    bool revoking = still_owns(owned, &now->revoking);
    bool settled = now->state == MEMBER_STABLE && now->epoch == m->group->target_epoch;
    if ((revoking || settled) && !resubscribed)
        return false;
    struct member_assignment next = {
        .state = MEMBER_UNREVOKED, .epoch = now->epoch, .previous_epoch = now->epoch};
    if (revoking) { // it only adds what it no longer subscribes to
        next.revoking = partition_set_copy(&now->revoking);
        split(m, &now->assigned, &next);
        partition_set_sort(&next.revoking);
        return install(m, &next);
    }
    split(m, &m->target, &next);
    if (!still_owns(owned, &next.revoking)) {
        partition_set_free(&next.revoking);
        enter_target_epoch(m, &next);
    }
    return install(m, &next);
}

bool consumer_advance(struct consumer_member *m, struct member_change change,
                      const struct partition_set *owned)
{
    struct consumer_group *c = m->group;
    if (change.details || change.subscription)
        consumer_write_member(m);
    if (change.epoch || c->topics_version != group_shard_of(c->group->shard)->topics_version)
        consumer_update_epoch(c, change.epoch);
    consumer_update_target(c);
    return consumer_reconcile(m, change.subscription, owned);
}
