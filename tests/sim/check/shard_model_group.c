// SPDX-License-Identifier: Apache-2.0
// The stored state and the invariants of consumer, streams and share groups.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/offsets.h"
#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"
#include "tests/sim/check/shard_model.h"

// ---- stored state

static struct slice or_empty(struct slice s)
{
    return s.len > 0 ? s : SLICE_LIT("");
}

static void begin_line(struct strbuf *out, const struct group *g, const char *what, struct slice name)
{
    shard_model_add_text(out, "group", g->id);
    shard_model_add_text(out, what, name);
}

static void describe_offsets(const struct group *g, const struct hmap *topics, int64_t producer_id,
                             struct strbuf *out)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(topics, &at));) {
        const struct topic_offsets *t = slot->value;
        for (const struct committed_offset *o = t->items; o < t->items + t->count; o++) {
            begin_line(out, g, "topic", t->name);
            shard_model_add_text(out, "metadata", or_empty(o->metadata));
            // The record version with an expiry has neither of these.
            if (o->expires_at == -1)
                strbuf_printf(out, " epoch=%d id=%llx", o->epoch, (unsigned long long)uuid_hash(o->topic_id));
            strbuf_printf(out, " partition=%d producer=%lld offset=%lld at=%lld expires=%lld\n", o->partition,
                          (long long)producer_id, (long long)o->offset, (long long)o->committed_at,
                          (long long)o->expires_at);
        }
    }
}

static void add_member(struct strbuf *out, const struct group *g, const char *what, const struct member *m)
{
    begin_line(out, g, what, m->id);
    shard_model_add_text(out, "instance", m->instance_id);
    shard_model_add_text(out, "client", m->client_id);
    shard_model_add_text(out, "host", m->client_host);
    strbuf_printf(out, " rebalance_ms=%d session_ms=%d", m->rebalance_timeout_ms,
                  m->protocols_count > 0 ? m->session_timeout_ms : 0);
}

static void describe_classic(struct classic_group *c, struct strbuf *out)
{
    if (c->generation == 0 && c->state == CLASSIC_EMPTY)
        return; // the same as a group that only has offsets
    begin_line(out, c->group, "classic", or_empty(c->protocol_type));
    shard_model_add_text(out, "protocol", c->protocol);
    shard_model_add_text(out, "leader", c->leader ? c->leader->base.id : SLICE_NULL);
    strbuf_printf(out, " state=%d generation=%d since=%lld\n", c->state, c->generation,
                  (long long)c->group->changed_at);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct classic_member *m = classic_member_at(it);
        add_member(out, c->group, "classic_member", &m->base);
        shard_model_add_text(out, "subscription", member_metadata(&m->base, c->protocol));
        shard_model_add_text(out, "assignment", or_empty(m->assignment));
        strbuf_add_char(out, '\n');
    }
}

static void add_names(struct strbuf *out, const struct name_set *set)
{
    for (int32_t i = 0; i < set->count; i++)
        shard_model_add_text(out, "topic", set->names[i]);
}

static void add_partitions(struct strbuf *out, const char *name, const struct partition_set *set, bool epochs)
{
    strbuf_printf(out, " %s=", name);
    for (const struct assigned_partition *p = set->items; p && p < set->items + set->count; p++)
        strbuf_printf(out, "%x/%d@%d,", (unsigned)uuid_hash(p->topic), p->index, epochs ? p->epoch : 0);
}

// A standby task has no stored epoch.
static void add_owned(struct strbuf *out, const char *name, const struct consumer_member *m,
                      const struct partition_set *set)
{
    struct partition_set stored = partition_set_copy(set);
    for (int32_t i = 0; m->group->kind != &consumer_kind && i < stored.count; i++)
        if (task_role_of(stored.items[i].topic) == TASK_STANDBY)
            stored.items[i].epoch = 0;
    add_partitions(out, name, &stored, true);
    partition_set_free(&stored);
}

static void describe_consumer_member(const struct consumer_member *m, struct strbuf *out)
{
    const struct group *g = m->group->group;
    add_member(out, g, "member", &m->base);
    shard_model_add_text(out, "rack", m->rack);
    shard_model_add_text(out, "assignor", m->assignor);
    shard_model_add_text(out, "regex", m->regex);
    add_names(out, &m->topics);
    for (int32_t i = 0; i < m->base.protocols_count; i++) {
        shard_model_add_text(out, "protocol", m->base.protocols[i].name);
        shard_model_add_text(out, "metadata", m->base.protocols[i].metadata);
    }
    strbuf_add_char(out, '\n');
    begin_line(out, g, "assignment_of", m->base.id);
    strbuf_printf(out, " state=%d epoch=%d previous=%d", m->current.state, m->current.epoch,
                  m->current.previous_epoch);
    add_owned(out, "assigned", m, &m->current.assigned);
    add_owned(out, "revoking", m, &m->current.revoking);
    if (m->has_target)
        add_partitions(out, "target", &m->target, false);
    strbuf_add_char(out, '\n');
}

static void describe_consumer(struct consumer_group *c, struct strbuf *out)
{
    begin_line(out, c->group, c->kind->name, SLICE_LIT(""));
    strbuf_printf(out, " epoch=%d hash=%llx target_epoch=%d target_time=%lld\n", c->epoch,
                  (unsigned long long)c->topics_hash, c->target_epoch, (long long)c->target_time);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        describe_consumer_member(consumer_member_at(it), out);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));) {
        const struct resolved_regex *r = slot->value;
        begin_line(out, c->group, "regex", r->text);
        add_names(out, &r->topics);
        strbuf_printf(out, " version=%lld at=%lld\n", (long long)r->version, (long long)r->resolved_at);
    }
}

static void describe_share(struct share_group *c, struct strbuf *out)
{
    begin_line(out, c->group, "share", SLICE_LIT(""));
    strbuf_printf(out, " epoch=%d hash=%llx target_epoch=%d target_time=%lld", c->epoch,
                  (unsigned long long)c->topics_hash, c->target_epoch, (long long)c->target_time);
    add_partitions(out, "initializing", &c->initializing, false);
    add_partitions(out, "initialized", &c->initialized, false);
    add_partitions(out, "deleting", &c->deleting, false);
    strbuf_add_char(out, '\n');
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct share_group_member *m = share_group_member_at(it);
        add_member(out, c->group, "share_member", &m->base);
        shard_model_add_text(out, "rack", m->rack);
        add_names(out, &m->topics);
        strbuf_printf(out, " epoch=%d previous=%d", m->epoch, m->previous_epoch);
        add_partitions(out, "assigned", &m->assigned, false);
        if (m->has_target)
            add_partitions(out, "target", &m->target, false);
        strbuf_add_char(out, '\n');
    }
}

// A classic group is stored only when a rebalance ends.
static bool is_rebalancing(const struct group *g)
{
    return g && g->classic &&
           (g->classic->state == CLASSIC_PREPARING || g->classic->state == CLASSIC_COMPLETING);
}

static void describe(struct shard *s, struct shard *live, struct strbuf *out)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&group_shard_of(s)->groups, &at));) {
        struct group *g = slot->value;
        describe_offsets(g, &g->offsets, -1, out);
        LIST_FOR_EACH(it, &g->pending)
        {
            const struct pending_offsets *p = LIST_ENTRY(it, struct pending_offsets, of_group);
            describe_offsets(g, &p->topics, p->producer_id, out);
        }
        if (g->classic && !is_rebalancing(group_find(live, g->id)))
            describe_classic(g->classic, out);
        if (g->consumer)
            describe_consumer(g->consumer, out);
        if (g->streams) {
            describe_consumer(&g->streams->base, out);
            shard_model_describe_streams(g->streams, out);
        }
        if (g->share)
            describe_share(g->share, out);
    }
}

// ---- invariants

static const char *check_classic(struct classic_group *c, const struct group *replayed)
{
    int32_t joined = 0, members = roster_count(&c->roster);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct classic_member *m = classic_member_at(it);
        joined += m->join != NULL;
        if ((m->join && c->state != CLASSIC_PREPARING) || (m->sync && c->state != CLASSIC_COMPLETING))
            return "a classic member's request is held outside its phase";
        if (!m->join && !m->sync && !shard_timer_running(&m->base.session))
            return "a classic member can never time out";
    }
    if (joined != c->joined_count)
        return "the count of joined members is wrong";
    if ((c->leader != NULL) != (members > 0) ||
        (c->leader && roster_find(&c->roster, c->leader->base.id) != &c->leader->base))
        return "a classic group's leader is not one of its members";
    if (c->state != CLASSIC_PREPARING && (c->state == CLASSIC_EMPTY) != (members == 0))
        return "a classic group's state contradicts its number of members";
    if (is_rebalancing(c->group) && !shard_timer_running(&c->phase))
        return "a rebalance can never time out";
    if (replayed && replayed->classic && replayed->classic->generation > c->generation)
        return "a classic group's generation is below the stored one";
    return NULL;
}

static bool is_registered_owner(const struct consumer_member *m, const struct partition_set *set)
{
    uint64_t keys[CLAIMS_MAX];
    for (int32_t i = 0; i < set->count; i++)
        for (int k = m->group->kind->claims(m, &set->items[i], keys); k-- > 0;)
            if (hmap_get_u64(&m->group->owners, keys[k]) != m)
                return false;
    return true;
}

// An active task has a second claim. The standby that replaces one being revoked shares its first.
static size_t count_claims(const struct consumer_member *m)
{
    const struct partition_set *sets[] = {&m->current.assigned, &m->current.revoking};
    size_t count = (size_t)(sets[0]->count + sets[1]->count);
    for (int s = 0; m->group->kind != &consumer_kind && s < 2; s++) {
        for (int32_t i = 0; i < sets[s]->count; i++) {
            const struct assigned_partition *p = &sets[s]->items[i];
            count +=
                task_role_of(p->topic) == TASK_ACTIVE &&
                !partition_set_find(sets[0], task_key(task_subtopology(p->topic), TASK_STANDBY), p->index);
        }
    }
    return count;
}

static const char *check_pair(const struct consumer_member *a, const struct consumer_member *b)
{
    const struct partition_set *of_a[] = {&a->current.assigned, &a->current.revoking};
    const struct partition_set *of_b[] = {&b->current.assigned, &b->current.revoking};
    for (int i = 0; i < 4; i++)
        if (partition_set_count_common(of_a[i / 2], of_b[i % 2]) > 0)
            return "two members own one partition";
    return partition_set_count_common(&a->target, &b->target) > 0 ? "one partition is in two targets" : NULL;
}

static const char *check_consumer_member(const struct consumer_member *m)
{
    const struct member_assignment *a = &m->current;
    bool left = a->epoch == EPOCH_STATIC_LEAVE;
    if (a->epoch > m->group->target_epoch || (!left && a->previous_epoch > a->epoch))
        return "a member's epochs are out of order";
    if (!left && (a->state == MEMBER_UNREVOKED) != (a->revoking.count > 0))
        return "a member's state contradicts what it has to revoke";
    if (partition_set_count_common(&a->assigned, &a->revoking) > 0)
        return "a partition is both assigned and being revoked";
    if (!is_registered_owner(m, &a->assigned) || !is_registered_owner(m, &a->revoking))
        return "a partition that a member owns counts as free";
    if (!shard_timer_running(&m->base.session))
        return "a member can never time out";
    if (a->revoking.count > 0 && !consumer_is_classic(m) && !shard_timer_running(&m->rebalance))
        return "a revocation can never time out";
    return NULL;
}

static const char *check_consumer(struct consumer_group *c)
{
    if (c->target_epoch > c->epoch || c->target_is_stale)
        return "a group's target is ahead of its epoch, or stale without a new epoch";
    size_t owned = 0;
    const char *broken = NULL;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct consumer_member *m = consumer_member_at(it);
        owned += count_claims(m);
        broken = broken ? broken : check_consumer_member(m);
        for (struct list_node *n = it->next; !broken && n != &c->roster.members.head; n = n->next)
            broken = (c->group->streams ? shard_model_check_threads : check_pair)(m, consumer_member_at(n));
    }
    return broken || owned == hmap_count(&c->owners) ? broken
                                                     : "a partition that nobody owns counts as taken";
}

static const char *check_share_member(const struct share_group_member *m)
{
    const struct share_group *c = m->group;
    if (m->epoch > c->target_epoch || m->previous_epoch > m->epoch)
        return "a member's epochs are out of order";
    if (!shard_timer_running(&m->base.session))
        return "a member can never time out";
    for (int32_t i = 0; i < m->target.count; i++) { // a deleted topic stays in the targets for a while
        const struct assigned_partition *p = &m->target.items[i];
        if (partition_set_find(&c->initializing, p->topic, p->index))
            return "a partition is assigned while its state is being initialized";
        if (share_group_has_topic(&c->deleting, p->topic))
            return "a partition is assigned while its state is being deleted";
    }
    return NULL;
}

static const char *check_share(struct share_group *c)
{
    if (c->group->classic || c->group->consumer || offsets_exist(c->group))
        return "a share group is also a consumer group";
    if (c->target_epoch > c->epoch)
        return "a group's target is ahead of its epoch";
    if (partition_set_count_common(&c->initializing, &c->initialized) > 0)
        return "a partition with state is going to be initialized again";
    if (c->initializing.count + c->deleting.count > 0 && !c->action && !shard_timer_running(&c->retry))
        return "state is never going to be initialized or deleted";
    const char *broken = NULL;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        broken = broken ? broken : check_share_member(share_group_member_at(it));
    }
    return broken;
}

static const char *broken_invariant(struct shard *live, struct shard *replayed)
{
    const char *broken = NULL;
    size_t at = 0;
    for (const struct hmap_slot *slot; !broken && (slot = hmap_next(&group_shard_of(live)->groups, &at));) {
        struct group *g = slot->value;
        if (g->share)
            broken = check_share(g->share);
        else if ((g->classic != NULL) + (g->consumer != NULL) + (g->streams != NULL) > 1)
            broken = "a group has two protocols";
        else if (g->classic)
            broken = check_classic(g->classic, group_find(replayed, g->id));
        else if (group_reconciled(g))
            broken = check_consumer(group_reconciled(g));
    }
    return broken;
}

const struct shard_model group_model = {&group_shard_type, describe, broken_invariant};
