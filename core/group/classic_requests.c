// SPDX-License-Identifier: Apache-2.0
// JoinGroup, SyncGroup, Heartbeat and LeaveGroup. Those for a consumer group go on to consumer_classic.c.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/footprint.h"
#include "core/group/outside_commit.h"

int16_t group_join(struct shard *s, struct shard_call *call, const struct kp_join_group_request *in,
                   struct kp_join_group_response *out)
{
    const struct group_settings *settings = &group_shard_of(s)->settings;
    out->member_id = in->member_id;
    if (in->session_timeout_ms < settings->session_timeout_ms_min ||
        in->session_timeout_ms > settings->session_timeout_ms_max)
        return shard_refuse(call, KE_INVALID_SESSION_TIMEOUT,
                            arena_printf(call->arena,
                                         "Its session.timeout.ms is %d; the broker allows %d to %d.",
                                         in->session_timeout_ms, settings->session_timeout_ms_min,
                                         settings->session_timeout_ms_max));
    int16_t error = footprint_check_join(s, call, in);
    if (error != KE_NONE)
        return error;
    struct group *g = group_find(s, in->group_id);
    if (g && (g->share || (g->streams && !group_is_empty(g))))
        return shard_refuse(call, KE_INCONSISTENT_GROUP_PROTOCOL,
                            arena_printf(call->arena,
                                         "This id belongs to a %s group; choose another group.id.",
                                         group_type_name(g)));
    if (g && g->consumer && !group_is_empty(g)) {
        out->member_id = SLICE_LIT("");
        return consumer_classic_join(g->consumer, call, in, out);
    }
    if (!g || !g->classic) {
        if (in->member_id.len > 0)
            return KE_UNKNOWN_MEMBER_ID;
        bool is_new = !g || group_reconciled(g);
        g = group_find_or_add(s, in->group_id);
        if (group_reconciled(g))
            group_delete_membership(g);
        classic_create(g);
        if (is_new)
            classic_write(g->classic);
    }
    return classic_join(g->classic, call, in, out);
}

static int16_t identify(struct group *g, struct slice id, struct slice instance_id, int32_t generation,
                        struct classic_member **out)
{
    if (!g || !g->classic)
        return KE_UNKNOWN_MEMBER_ID;
    struct member *m;
    int16_t error = roster_identify(&g->classic->roster, id, instance_id, &m);
    *out = classic_member_of(m);
    if (error == KE_NONE && generation != g->classic->generation)
        return KE_ILLEGAL_GENERATION;
    return error;
}

static bool fits_in_record(struct classic_group *c)
{
    size_t bytes = 0;
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct classic_member *m = classic_member_at(it);
        bytes += m->assignment.len + member_metadata(&m->base, c->protocol).len;
    }
    return bytes <= CLASSIC_GROUP_BYTES_MAX;
}

static void refuse_assignment(struct classic_group *c)
{
    log_error(c->group->shard->log, "group",
              "the subscriptions and assignments are too large to store; split the group or use the consumer "
              "protocol",
              "group=" SLICE_FMT " limit_bytes=%u", SLICE_ARG(c->group->id), CLASSIC_GROUP_BYTES_MAX);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        classic_answer_sync(classic_member_at(it), KE_UNKNOWN_SERVER_ERROR);
    }
    classic_rebalance(c, "the assignment was refused");
}

// Members that the leader left out get an empty assignment.
static void install_assignment(struct classic_group *c, const struct kp_sync_group_request *in)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        text_free(&classic_member_at(it)->assignment);
    }
    for (int32_t i = 0; i < in->assignments_count; i++) {
        struct member *m = roster_find(&c->roster, in->assignments[i].member_id);
        if (m)
            text_set(&classic_member_of(m)->assignment, in->assignments[i].assignment);
    }
    if (!fits_in_record(c)) {
        refuse_assignment(c);
        return;
    }
    classic_set_state(c, CLASSIC_STABLE);
    classic_write(c);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        classic_answer_sync(classic_member_at(it), KE_NONE);
    }
    log_info(c->group->shard->log, "group", "rebalance completed",
             "group=" SLICE_FMT " generation=%d members=%d", SLICE_ARG(c->group->id), c->generation,
             roster_count(&c->roster));
}

int16_t group_sync(struct shard *s, struct shard_call *call, const struct kp_sync_group_request *in,
                   struct kp_sync_group_response *out)
{
    struct group *g = group_find(s, in->group_id);
    if (g && g->consumer)
        return consumer_classic_sync(g->consumer, call, in, out);
    struct classic_member *m = NULL;
    int16_t error = identify(g, in->member_id, in->group_instance_id, in->generation_id, &m);
    if (error != KE_NONE)
        return error;
    struct classic_group *c = m->group;
    if (!sync_matches_protocol(in, c->protocol_type, c->protocol))
        return KE_INCONSISTENT_GROUP_PROTOCOL;
    if (c->state == CLASSIC_PREPARING)
        return KE_REBALANCE_IN_PROGRESS;
    error = footprint_check_sync(g, call, in);
    if (error != KE_NONE)
        return error;
    classic_answer_sync(m, KE_REBALANCE_IN_PROGRESS); // an earlier attempt that the client gave up on
    shard_hold(s, call);
    m->sync = call;
    m->sync_out = out;
    m->synced = true;
    if (c->state == CLASSIC_STABLE)
        classic_answer_sync(m, KE_NONE);
    else if (m == c->leader)
        install_assignment(c, in);
    return KE_NONE;
}

int16_t group_heartbeat(struct shard *s, const struct kp_heartbeat_request *in)
{
    struct group *g = group_find(s, in->group_id);
    if (g && g->consumer)
        return consumer_classic_heartbeat(g->consumer, in);
    struct classic_member *m = NULL;
    int16_t error = identify(g, in->member_id, in->group_instance_id, in->generation_id, &m);
    if (error != KE_NONE)
        return error;
    classic_renew_session(m);
    return m->group->state == CLASSIC_PREPARING ? KE_REBALANCE_IN_PROGRESS : KE_NONE;
}

// An administrator may name a static member by its instance id alone.
static int16_t identify_leaver(const struct roster *r,
                               const struct kp_leave_group_response_member_response *who, struct member **out)
{
    int16_t error = roster_identify(r, who->member_id, who->group_instance_id, out);
    if (*out && who->member_id.len == 0)
        return KE_NONE;
    return error;
}

static const char *explain_leave(struct group *g, const struct member *m, const struct shard_call *call,
                                 struct slice stated)
{
    if (group_client_is_tool(call->client_id) && !slice_equal(call->client_id, m->client_id))
        return "removed by an administrator";
    return rebalances_explain_leave(g, m, stated);
}

static void leave_classic(struct classic_group *c, const struct shard_call *call,
                          const struct kp_leave_group_request *in, struct kp_leave_group_response *out)
{
    int32_t before = roster_count(&c->roster);
    for (int32_t i = 0; i < out->members_count; i++) {
        struct member *m;
        out->members[i].error_code = identify_leaver(&c->roster, &out->members[i], &m);
        if (out->members[i].error_code == KE_NONE)
            classic_remove_member(classic_member_of(m),
                                  explain_leave(c->group, m, call, in->members[i].reason));
        else if (classic_remove_pending(c, out->members[i].member_id))
            out->members[i].error_code = KE_NONE;
    }
    if (roster_count(&c->roster) < before)
        classic_rebalance(c, "a member left");
    else
        classic_try_complete_join(c);
}

static void leave_consumer(struct consumer_group *c, const struct shard_call *call,
                           const struct kp_leave_group_request *in, struct kp_leave_group_response *out)
{
    int32_t before = roster_count(&c->roster);
    for (int32_t i = 0; i < out->members_count; i++) {
        struct member *m;
        out->members[i].error_code = identify_leaver(&c->roster, &out->members[i], &m);
        if (out->members[i].error_code == KE_NONE)
            consumer_remove_member(consumer_member_of(m),
                                   explain_leave(c->group, m, call, in->members[i].reason));
    }
    if (roster_count(&c->roster) < before)
        consumer_members_removed(c);
}

int16_t group_leave(struct shard *s, struct shard_call *call, const struct kp_leave_group_request *in,
                    struct kp_leave_group_response *out)
{
    out->members = ARENA_ARRAY(call->arena, out->members, in->members_count);
    out->members_count = in->members_count;
    for (int32_t i = 0; i < in->members_count; i++) {
        out->members[i].member_id = in->members[i].member_id;
        out->members[i].group_instance_id = in->members[i].group_instance_id;
        out->members[i].error_code = KE_UNKNOWN_MEMBER_ID;
    }
    struct group *g = group_find(s, in->group_id);
    if (g && group_reconciled(g))
        leave_consumer(group_reconciled(g), call, in, out);
    else if (g && g->classic)
        leave_classic(g->classic, call, in, out);
    return KE_NONE;
}
