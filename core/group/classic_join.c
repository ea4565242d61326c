// SPDX-License-Identifier: Apache-2.0
// JoinGroup in a classic group: new members, known members, and static members that restart.
#include "core/group/footprint.h"
#include "core/group/unsettled.h"

#define ID_PREFIX_BYTES_MAX 1024 // keeps a member id within the protocol's string length
#define SKIP_ASSIGNMENT_FROM 9   // JoinGroup version (KIP-814)
#define REASON_BYTES_MAX 255     // of the client's reason in the log

struct join {
    struct classic_group *group;
    struct shard_call *call;
    const struct kp_join_group_request *in;
    struct kp_join_group_response *out;
};

// The instance id or client id, then a UUID. That of a static member is later than its predecessor's.
static struct slice make_member_id(const struct join *j, const struct member *previous)
{
    struct slice prefix =
        slice_is_null(j->in->group_instance_id) ? j->call->client_id : j->in->group_instance_id;
    if (prefix.len > ID_PREFIX_BYTES_MAX || !slice_is_utf8(prefix))
        prefix = SLICE_LIT("member");
    struct uuid id = shard_random_id(j->group->group->shard);
    if (!slice_is_null(j->in->group_instance_id)) {
        time_ms now = j->group->group->shard->wall, before = previous ? member_id_time(previous->id) : 0;
        uint64_t time = (uint64_t)(now > before ? now : before + 1);
        bytes_store_be64(id.b, time << 16 | 0x7000 | (bytes_load_be16(id.b + 6) & 0x0fffU));
    }
    return slice_str(arena_printf(j->call->arena, SLICE_FMT "-%08x-%04x-%04x-%04x-%04x%08x",
                                  SLICE_ARG(prefix), bytes_load_be32(id.b), bytes_load_be16(id.b + 4),
                                  bytes_load_be16(id.b + 6), bytes_load_be16(id.b + 8),
                                  bytes_load_be16(id.b + 10), bytes_load_be32(id.b + 12)));
}

static void start_rebalance(const struct join *j, const struct classic_member *m, const char *event)
{
    struct slice stated = j->in->reason;
    if (stated.len > REASON_BYTES_MAX)
        stated.len = REASON_BYTES_MAX;
    struct group *g = j->group->group;
    const char *cause = arena_printf(&g->shard->scratch, "%s%s" SLICE_FMT, event, stated.len > 0 ? ": " : "",
                                     SLICE_ARG(stated));
    rebalances_note(g, &m->base, cause);
    classic_rebalance(j->group, arena_printf(&g->shard->scratch, "member " SLICE_FMT " %s",
                                             SLICE_ARG(j->out->member_id), cause));
}

// Holds the request until the join phase ends.
static int16_t await_rebalance(const struct join *j, struct classic_member *m, const char *event)
{
    struct classic_group *c = j->group;
    classic_answer_join(m, KE_REBALANCE_IN_PROGRESS); // an earlier attempt that the client gave up on
    member_set_join(&m->base, j->in);
    classic_member_account(m);
    shard_hold(c->group->shard, j->call);
    m->join = j->call;
    m->join_out = j->out;
    c->joined_count++;
    if (c->state == CLASSIC_PREPARING)
        classic_try_complete_join(c);
    else
        start_rebalance(j, m, event);
    return KE_NONE;
}

static int16_t add_member(const struct join *j)
{
    struct classic_group *c = j->group;
    struct classic_member *m = classic_new_member(c);
    roster_add(&c->roster, &m->base, j->out->member_id);
    roster_set_instance(&c->roster, &m->base, j->in->group_instance_id);
    member_set_client(&m->base, c->group->shard, j->call);
    m->is_new = true;
    classic_renew_session(m);
    classic_set_protocol_type(c, j->in->protocol_type);
    c->joined_while_delaying = true;
    return await_rebalance(j, m, "joined");
}

// The new process takes the old one's place and assignment under a new id, which fences the old one.
static int16_t replace_static_member(const struct join *j, struct classic_member *m)
{
    struct classic_group *c = j->group;
    struct slice old_leader = arena_dup_slice(j->call->arena, c->leader->base.id);
    classic_answer_join(m, KE_FENCED_INSTANCE_ID);
    classic_answer_sync(m, KE_FENCED_INSTANCE_ID);
    roster_rename(&c->roster, &m->base, j->out->member_id);
    member_set_host(&m->base, c->group->shard, j->call); // as in Kafka, the client id stays
    member_set_join(&m->base, j->in);
    classic_renew_session(m);
    if (c->state != CLASSIC_STABLE || !slice_equal(roster_elect_protocol(&c->roster), c->protocol))
        return await_rebalance(j, m, "restarted");
    classic_write(c);
    classic_fill_join(m, j->call->arena, j->out);
    if (j->call->version >= SKIP_ASSIGNMENT_FROM) {
        j->out->skip_assignment = m == c->leader;
    } else { // an older leader must not learn that it leads, or it would assign in a stable group
        j->out->leader = old_leader;
        j->out->members_count = 0;
    }
    return KE_NONE;
}

static int16_t join_without_id(const struct join *j)
{
    struct member *previous = roster_find_static(&j->group->roster, j->in->group_instance_id);
    j->out->member_id = make_member_id(j, previous);
    if (previous)
        return replace_static_member(j, classic_member_of(previous));
    if (!join_requires_member_id(j->call, j->in))
        return add_member(j);
    classic_add_pending(j->group, j->out->member_id, j->in->session_timeout_ms);
    return KE_MEMBER_ID_REQUIRED;
}

static int16_t join_with_id(const struct join *j)
{
    struct classic_group *c = j->group;
    if (slice_is_null(j->in->group_instance_id) && classic_remove_pending(c, j->in->member_id))
        return add_member(j);
    struct member *found;
    int16_t error = roster_identify(&c->roster, j->in->member_id, j->in->group_instance_id, &found);
    if (error != KE_NONE)
        return error;
    struct classic_member *m = classic_member_of(found);
    if (!member_has_protocols(found, j->in->protocols, j->in->protocols_count))
        return await_rebalance(j, m, "changed its metadata");
    if (c->state == CLASSIC_PREPARING || (c->state == CLASSIC_STABLE && m == c->leader))
        return await_rebalance(j, m, "rejoined");
    classic_fill_join(m, j->call->arena, j->out); // it missed the answer for this generation
    return KE_NONE;
}

// During a rebalance the places go to the first members to join, which also shrinks an oversized group.
static bool has_room(const struct classic_group *c, const struct classic_member *known)
{
    int32_t max = group_settings_of(c->group)->classic_size_max;
    if (c->state == CLASSIC_PREPARING)
        return (known && known->join) || c->joined_count < max;
    return known || roster_count(&c->roster) < max;
}

int16_t classic_join(struct classic_group *c, struct shard_call *call, const struct kp_join_group_request *in,
                     struct kp_join_group_response *out)
{
    struct classic_member *known = classic_member_of(roster_find_joiner(&c->roster, in));
    if (!has_room(c, known)) {
        if (known)
            classic_remove_member(known, "the group is at group.max.size");
        classic_remove_pending(c, in->member_id);
        classic_try_complete_join(c);
        out->member_id = SLICE_LIT("");
        return shard_refuse(call, KE_GROUP_MAX_SIZE_REACHED,
                            arena_printf(call->arena, "The group is full: group.max.size is %d.",
                                         group_settings_of(c->group)->classic_size_max));
    }
    bool same_type = c->state == CLASSIC_EMPTY ? in->protocol_type.len > 0
                                               : slice_equal(in->protocol_type, c->protocol_type);
    if (!same_type || !roster_accepts(&c->roster, in->protocols, in->protocols_count))
        return unsettled_refuse_protocols(&c->roster, c->protocol_type, call, in);
    struct join j = {c, call, in, out};
    return in->member_id.len == 0 ? join_without_id(&j) : join_with_id(&j);
}
