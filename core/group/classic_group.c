// SPDX-License-Identifier: Apache-2.0
// The state of a classic group and the record that stores it.
#include "core/base/mem.h"
#include "core/group/classic.h"
#include "core/group/embedded.h"
#include "core/group/footprint.h"
#include "core/group/unsettled.h"

#define RECORD_VERSION 3 // the one Kafka writes

struct pending_member {
    struct classic_group *group;
    struct slice id; // owned
    struct shard_timer expiry;
};

struct classic_group *classic_create(struct group *g)
{
    struct classic_group *c = mem_zalloc(sizeof *c);
    c->group = g;
    roster_init(&c->roster);
    hmap_init_for_peers(&c->pending, HMAP_SLICE);
    classic_set_state(c, CLASSIC_EMPTY);
    g->classic = c;
    return c;
}

void classic_set_protocol_type(struct classic_group *c, struct slice type)
{
    group_charge(c->group, (int64_t)type.len - (int64_t)c->protocol_type.len);
    text_set(&c->protocol_type, type);
}

static int64_t pending_bytes(const struct pending_member *p)
{
    return (int64_t)(sizeof *p + p->id.len) + FOOTPRINT_ENTRY_BYTES;
}

static void free_member(struct classic_member *m)
{
    m->group->subscription_bytes -= m->subscription_bytes;
    group_charge(m->group->group, -m->base.bytes);
    roster_remove(&m->group->roster, &m->base, m->group->group->shard);
    text_free(&m->assignment);
    mem_free(m);
}

static void free_pending(struct pending_member *p)
{
    group_charge(p->group->group, -pending_bytes(p));
    shard_timer_stop(p->group->group->shard, &p->expiry);
    text_free(&p->id);
    mem_free(p);
}

void classic_free(struct classic_group *c)
{
    if (!c)
        return;
    LIST_FOR_EACH_SAFE(it, &c->roster.members)
    {
        free_member(classic_member_at(it));
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->pending, &at));)
        free_pending(slot->value);
    hmap_fini(&c->pending);
    roster_fini(&c->roster);
    shard_timer_stop(c->group->shard, &c->phase);
    shard_timer_stop(c->group->shard, &c->notice);
    classic_set_protocol_type(c, SLICE_NULL);
    text_free(&c->protocol);
    c->group->classic = NULL;
    mem_free(c);
}

void classic_set_state(struct classic_group *c, enum classic_state state)
{
    c->state = state;
    c->group->changed_at = c->group->shard->wall;
    unsettled_watch_classic(c);
}

struct classic_member *classic_new_member(struct classic_group *c)
{
    struct classic_member *m = mem_zalloc(sizeof *m);
    m->group = c;
    if (!c->leader)
        c->leader = m;
    return m;
}

void classic_remove_member(struct classic_member *m, const char *reason)
{
    struct classic_group *c = m->group;
    log_info(c->group->shard->log, "group", "member removed",
             "group=" SLICE_FMT " member=" SLICE_FMT " reason=%s", SLICE_ARG(c->group->id),
             SLICE_ARG(m->base.id), reason);
    rebalances_note(c->group, &m->base, reason);
    classic_answer_join(m, KE_UNKNOWN_MEMBER_ID);
    classic_answer_sync(m, KE_UNKNOWN_MEMBER_ID);
    bool was_leader = c->leader == m;
    free_member(m);
    if (was_leader)
        c->leader = roster_count(&c->roster) > 0 ? classic_member_at(list_first(&c->roster.members)) : NULL;
}

static void pending_expired(struct shard *s, struct shard_timer *t)
{
    struct pending_member *p = LIST_ENTRY(t, struct pending_member, expiry);
    struct classic_group *c = p->group;
    classic_remove_pending(c, p->id);
    classic_try_complete_join(c);
}

void classic_add_pending(struct classic_group *c, struct slice id, int32_t timeout_ms)
{
    struct pending_member *p = mem_zalloc(sizeof *p);
    p->group = c;
    text_set(&p->id, id);
    group_charge(c->group, pending_bytes(p));
    hmap_put(&c->pending, p->id, p);
    shard_timer_start(c->group->shard, &p->expiry, timeout_ms, pending_expired);
}

bool classic_remove_pending(struct classic_group *c, struct slice id)
{
    struct pending_member *p = hmap_remove(&c->pending, id);
    if (!p)
        return false;
    free_pending(p);
    if (hmap_count(&c->pending) == 0) { // a settled group keeps no table
        hmap_fini(&c->pending);
        hmap_init_for_peers(&c->pending, HMAP_SLICE);
    }
    return true;
}

void classic_write(struct classic_group *c)
{
    struct kp_group_metadata_value value = {
        .protocol_type = c->protocol_type,
        .generation = c->generation,
        .protocol = c->protocol,
        .leader = c->leader ? c->leader->base.id : SLICE_NULL,
        .current_state_timestamp = c->group->changed_at,
        .members = ARENA_ARRAY(&c->group->shard->scratch, value.members, roster_count(&c->roster)),
    };
    LIST_FOR_EACH(it, &c->roster.members)
    {
        struct classic_member *m = classic_member_at(it);
        classic_member_account(m);
        value.members[value.members_count++] = (struct kp_group_metadata_value_member_metadata){
            .member_id = m->base.id,
            .group_instance_id = m->base.instance_id,
            .client_id = m->base.client_id,
            .client_host = m->base.client_host,
            .rebalance_timeout = m->base.rebalance_timeout_ms,
            .session_timeout = m->base.session_timeout_ms,
            .subscription = member_metadata(&m->base, c->protocol),
            .assignment = m->assignment,
        };
    }
    group_write(c->group, (struct record_key){.type = RECORD_CLASSIC_GROUP}, &value, RECORD_VERSION);
}

void classic_replay(struct group *g, const struct kp_group_metadata_value *value)
{
    classic_free(g->classic);
    if (!value)
        return;
    struct classic_group *c = classic_create(g);
    c->state = value->members_count > 0 ? CLASSIC_STABLE : CLASSIC_EMPTY;
    c->generation = value->generation;
    g->changed_at = value->current_state_timestamp;
    classic_set_protocol_type(c, value->protocol_type);
    text_set(&c->protocol, value->protocol);
    for (int32_t i = 0; i < value->members_count; i++) {
        const struct kp_group_metadata_value_member_metadata *stored = &value->members[i];
        if (roster_find(&c->roster, stored->member_id))
            continue;
        struct member details = {
            .id = stored->member_id,
            .instance_id = stored->group_instance_id,
            .client_id = stored->client_id,
            .client_host = stored->client_host,
            .protocols = &(member_protocol){.name = value->protocol, .metadata = stored->subscription},
            .protocols_count = 1,
            .session_timeout_ms = stored->session_timeout,
            .rebalance_timeout_ms =
                stored->rebalance_timeout < 0 ? stored->session_timeout : stored->rebalance_timeout,
        };
        struct classic_member *m = classic_new_member(c);
        roster_add_copy(&c->roster, &m->base, &details);
        text_set(&m->assignment, stored->assignment);
        if (slice_equal(stored->member_id, value->leader))
            c->leader = m;
    }
}

void classic_activate(struct classic_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        classic_member_account(classic_member_at(it));
        classic_renew_session(classic_member_at(it));
    }
    if (roster_count(&c->roster) > group_settings_of(c->group)->classic_size_max)
        classic_rebalance(c, "the group exceeds group.max.size");
    else if (c->downgraded && c->state == CLASSIC_STABLE)
        classic_rebalance(c, "the group switched protocols");
}

bool classic_subscribed_topics(struct classic_group *c, struct hmap *names)
{
    if (!slice_equal(c->protocol_type, CONSUMER_PROTOCOL_TYPE))
        return false;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        struct kp_consumer_protocol_subscription subscription;
        struct slice bytes = member_metadata(&classic_member_at(it)->base, c->protocol);
        if (!embedded_read_subscription(c->group->shard, bytes, &subscription))
            return false;
        for (int32_t i = 0; i < subscription.topics_count; i++)
            hmap_put(names, subscription.topics[i], c);
    }
    return true;
}
