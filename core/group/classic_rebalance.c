// SPDX-License-Identifier: Apache-2.0
// The phases of a classic rebalance and the timeouts that keep it moving.
#include "core/group/classic.h"

// A new member whose client gave up must not hold a place for a whole rebalance timeout.
#define NEW_MEMBER_TIMEOUT_MS 300000

static void complete_join(struct classic_group *c);

// ---- sessions and held requests

static void session_expired(struct shard *s, struct shard_timer *t)
{
    struct classic_member *m = LIST_ENTRY(t, struct classic_member, base.session);
    struct classic_group *c = m->group;
    if (!m->is_new && (m->join || m->sync))
        return; // it is waiting for us; the answer renews its session
    classic_remove_member(m, "session timeout");
    classic_rebalance(c, "a member's session expired");
}

void classic_renew_session(struct classic_member *m)
{
    shard_timer_start(m->group->group->shard, &m->base.session,
                      m->is_new ? NEW_MEMBER_TIMEOUT_MS : m->base.session_timeout_ms, session_expired);
}

void classic_fill_join(struct classic_member *m, struct arena *arena, struct kp_join_group_response *out)
{
    struct classic_group *c = m->group;
    out->generation_id = c->generation;
    out->protocol_type = arena_dup_slice(arena, c->protocol_type);
    out->protocol_name = arena_dup_slice(arena, c->protocol);
    out->leader = arena_dup_slice(arena, c->leader->base.id);
    if (m != c->leader)
        return;
    out->members = ARENA_ARRAY(arena, out->members, roster_count(&c->roster));
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct member *other = &classic_member_at(it)->base;
        out->members[out->members_count++] = (struct kp_join_group_response_join_group_response_member){
            .member_id = arena_dup_slice(arena, other->id),
            .group_instance_id = arena_dup_slice(arena, other->instance_id),
            .metadata = arena_dup_slice(arena, member_metadata(other, c->protocol)),
        };
    }
}

void classic_answer_join(struct classic_member *m, int16_t error)
{
    if (!m->join)
        return;
    if (error == KE_NONE)
        classic_fill_join(m, m->join->arena, m->join_out);
    if (error == KE_UNKNOWN_MEMBER_ID)
        m->join_out->member_id = SLICE_LIT("");
    shard_answer(m->group->group->shard, m->join, error);
    m->join = NULL;
    m->group->joined_count--;
}

void classic_answer_sync(struct classic_member *m, int16_t error)
{
    if (!m->sync)
        return;
    if (error == KE_NONE) {
        m->sync_out->protocol_type = arena_dup_slice(m->sync->arena, m->group->protocol_type);
        m->sync_out->protocol_name = arena_dup_slice(m->sync->arena, m->group->protocol);
        m->sync_out->assignment = arena_dup_slice(m->sync->arena, m->assignment);
    }
    shard_answer(m->group->group->shard, m->sync, error);
    m->sync = NULL;
    classic_renew_session(m);
}

// ---- phases

static int32_t rebalance_timeout_ms(struct classic_group *c)
{
    int32_t longest = 1;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (classic_member_at(it)->base.rebalance_timeout_ms > longest)
            longest = classic_member_at(it)->base.rebalance_timeout_ms;
    }
    return longest;
}

static void sync_phase_expired(struct shard *s, struct shard_timer *t)
{
    struct classic_group *c = LIST_ENTRY(t, struct classic_group, phase);
    int32_t before = roster_count(&c->roster);
    LIST_FOR_EACH_SAFE(it, &c->roster.members)
    {
        if (!classic_member_at(it)->synced)
            classic_remove_member(classic_member_at(it), "no SyncGroup within the rebalance timeout");
    }
    if (roster_count(&c->roster) < before)
        classic_rebalance(c, "a member did not sync");
}

static void join_phase_expired(struct shard *s, struct shard_timer *t)
{
    struct classic_group *c = LIST_ENTRY(t, struct classic_group, phase);
    if (!c->delaying || !c->joined_while_delaying || c->delay_left_ms <= 0) {
        complete_join(c);
        return;
    }
    int32_t delay_ms = group_settings_of(c->group)->initial_delay_ms;
    shard_timer_start(s, t, delay_ms < c->delay_left_ms ? delay_ms : c->delay_left_ms, join_phase_expired);
    c->delay_left_ms -= delay_ms;
    c->joined_while_delaying = false;
}

static void start_generation(struct classic_group *c)
{
    struct shard *s = c->group->shard;
    c->generation++;
    text_set(&c->protocol, roster_elect_protocol(&c->roster));
    if (roster_count(&c->roster) == 0) {
        shard_timer_stop(s, &c->phase);
        classic_set_state(c, CLASSIC_EMPTY);
        classic_write(c);
        return;
    }
    classic_set_state(c, CLASSIC_COMPLETING);
    new_partitions_start(c->group);
    classic_answer_join(c->leader, KE_NONE); // first, because everybody waits for its assignment
    LIST_FOR_EACH(it, &c->roster.members)
    {
        struct classic_member *m = classic_member_at(it);
        classic_answer_join(m, KE_NONE);
        m->is_new = m->synced = false;
        classic_renew_session(m);
    }
    shard_timer_start(s, &c->phase, rebalance_timeout_ms(c), sync_phase_expired);
}

// Dynamic members that have not joined are dropped. Static ones stay until their session expires.
static void complete_join(struct classic_group *c)
{
    c->delaying = false;
    struct classic_member *first_joined = NULL;
    LIST_FOR_EACH_SAFE(it, &c->roster.members)
    {
        struct classic_member *m = classic_member_at(it);
        if (m->join && !first_joined)
            first_joined = m;
        if (!m->join && slice_is_null(m->base.instance_id))
            classic_remove_member(m, "no JoinGroup within the rebalance timeout");
    }
    if (c->leader && !first_joined) {
        shard_timer_start(c->group->shard, &c->phase, rebalance_timeout_ms(c), join_phase_expired);
        return;
    }
    if (c->leader && !c->leader->join)
        c->leader = first_joined;
    start_generation(c);
}

void classic_try_complete_join(struct classic_group *c)
{
    if (c->state == CLASSIC_PREPARING && !c->delaying && c->joined_count == roster_count(&c->roster) &&
        hmap_count(&c->pending) == 0)
        complete_join(c);
}

static void start_join_phase(struct classic_group *c, const char *reason)
{
    struct shard *s = c->group->shard;
    log_info(s->log, "group", "rebalance started", "group=" SLICE_FMT " generation=%d members=%d reason=%s",
             SLICE_ARG(c->group->id), c->generation, roster_count(&c->roster), reason);
    rebalances_note(c->group, NULL, reason);
    if (c->state == CLASSIC_COMPLETING) {
        LIST_FOR_EACH(it, &c->roster.members)
        {
            text_free(&classic_member_at(it)->assignment);
            classic_answer_sync(classic_member_at(it), KE_REBALANCE_IN_PROGRESS);
        }
    }
    // An empty group waits for more members, so that a starting fleet rebalances once (KIP-134).
    int32_t delay_ms = group_settings_of(c->group)->initial_delay_ms;
    bool first = c->state == CLASSIC_EMPTY;
    c->delaying = first && delay_ms > 0;
    c->joined_while_delaying = false;
    c->delay_left_ms = c->delaying ? rebalance_timeout_ms(c) - delay_ms : 0;
    classic_set_state(c, CLASSIC_PREPARING);
    shard_timer_start(s, &c->phase, first ? delay_ms : rebalance_timeout_ms(c), join_phase_expired);
}

void classic_rebalance(struct classic_group *c, const char *reason)
{
    if (c->state != CLASSIC_PREPARING)
        start_join_phase(c, reason);
    classic_try_complete_join(c);
}
