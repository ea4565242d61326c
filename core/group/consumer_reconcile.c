// SPDX-License-Identifier: Apache-2.0
// Reconciliation: moves one member toward its target without ever giving a partition two owners.
#include "core/group/consumer.h"
#include "core/group/unsettled.h"

// ---- ownership

bool consumer_is_taken(const struct consumer_member *m, const struct assigned_partition *p)
{
    uint64_t keys[CLAIMS_MAX];
    for (int k = m->group->kind->claims(m, p, keys); k-- > 0;) {
        const struct consumer_member *owner = hmap_get_u64(&m->group->owners, keys[k]);
        if (owner && owner != m)
            return true;
    }
    return false;
}

static void claim(struct consumer_member *m, const struct partition_set *set)
{
    uint64_t keys[CLAIMS_MAX];
    for (int32_t i = 0; i < set->count; i++)
        for (int k = m->group->kind->claims(m, &set->items[i], keys); k-- > 0;)
            hmap_put_u64(&m->group->owners, keys[k], m);
}

static void release(struct consumer_member *m, const struct partition_set *set)
{
    uint64_t keys[CLAIMS_MAX];
    for (int32_t i = 0; i < set->count; i++)
        for (int k = m->group->kind->claims(m, &set->items[i], keys); k-- > 0;)
            if (hmap_get_u64(&m->group->owners, keys[k]) == m)
                hmap_remove_u64(&m->group->owners, keys[k]);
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
        if (consumer_is_taken(m, &m->target.items[i]))
            return true;
    return false;
}

// ---- the next assignment

// The target may be older than the subscription, so both are consulted.
static bool subscribes(const struct consumer_member *m, struct uuid topic)
{
    return !m->group->kind->subscribes || m->group->kind->subscribes(m, topic);
}

static void amend(const struct consumer_member *m, struct member_assignment *next)
{
    if (m->group->kind->amend)
        m->group->kind->amend(m, next);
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
        if (consumer_is_taken(m, &p))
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
    m->group->kind->write_assignment(m);
    if (now->state != MEMBER_STABLE)
        unsettled_watch_consumer(m->group);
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
    amend(m, &next);
    if (!still_owns(owned, &next.revoking)) {
        partition_set_free(&next.revoking);
        enter_target_epoch(m, &next);
        amend(m, &next);
    }
    return install(m, &next);
}

bool consumer_advance(struct consumer_member *m, struct member_change change,
                      const struct partition_set *owned)
{
    struct consumer_group *c = m->group;
    if (change.details || change.subscription)
        consumer_write_member(m);
    if (change.epoch)
        rebalances_note(c->group, &m->base,
                        m->current.epoch == EPOCH_JOIN ? "joined" : "changed its subscription or assignor");
    if (change.epoch || c->topics_version != group_shard_of(c->group->shard)->topics_version)
        consumer_update_epoch(c, change.epoch);
    consumer_update_target(c);
    return consumer_reconcile(m, change.subscription, owned);
}
