// SPDX-License-Identifier: Apache-2.0
// Estimates the memory of groups and members, and refuses requests that would exceed the budget.
#include "core/group/footprint.h"

#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"

#define MEMBER_BYTES 768             // without its strings
#define HELD_BYTES_FREE (16LL << 10) // a held request may be this much larger than what it needs to say

void group_charge(struct group *g, int64_t bytes)
{
    g->bytes += bytes;
    g->shard->bytes += bytes;
}

bool group_may_grow(struct shard *s, const struct group *g, struct slice id, int64_t bytes)
{
    return g ? shard_may_grow(s, g->bytes, bytes)
             : shard_may_grow(s, 0, FOOTPRINT_GROUP_BYTES + (int64_t)id.len + bytes);
}

static int64_t protocols_bytes(const member_protocol *protocols, int32_t count)
{
    size_t bytes = (size_t)count * sizeof *protocols;
    for (int32_t i = 0; i < count; i++)
        bytes += protocols[i].name.len + protocols[i].metadata.len;
    return (int64_t)bytes;
}

// The least that the member adds to the group's record, whichever protocol is chosen.
static int64_t shortest_metadata(const member_protocol *protocols, int32_t count)
{
    size_t bytes = count > 0 ? SIZE_MAX : 0;
    for (int32_t i = 0; i < count; i++)
        if (protocols[i].metadata.len < bytes)
            bytes = protocols[i].metadata.len;
    return (int64_t)bytes;
}

static void account(struct group *g, struct member *m, size_t own_bytes)
{
    size_t strings = m->id.len + m->instance_id.len + m->client_id.len + m->client_host.len;
    int64_t bytes =
        MEMBER_BYTES + (int64_t)(strings + own_bytes) + protocols_bytes(m->protocols, m->protocols_count);
    group_charge(g, bytes - m->bytes);
    m->bytes = bytes;
}

void classic_member_account(struct classic_member *m)
{
    int64_t stored = shortest_metadata(m->base.protocols, m->base.protocols_count);
    m->group->subscription_bytes += stored - m->subscription_bytes;
    m->subscription_bytes = stored;
    account(m->group->group, &m->base, m->assignment.len);
}

static size_t count_partitions(const struct consumer_member *m)
{
    int32_t owned = m->current.assigned.count + m->current.revoking.count;
    return (size_t)(owned > m->target.count ? owned : m->target.count);
}

void consumer_member_account(struct consumer_member *m)
{
    account(m->group->group, &m->base,
            m->rack.len + m->assignor.len + m->regex.len + m->topics.bytes +
                count_partitions(m) * FOOTPRINT_PARTITION_BYTES);
}

static size_t tags_bytes(const struct streams_member *m)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < m->tags_count; i++)
        bytes += FOOTPRINT_ENTRY_BYTES + m->tags[i].key.len + m->tags[i].value.len;
    return bytes;
}

void streams_member_account(struct consumer_member *m)
{
    const struct streams_member *sm = (const struct streams_member *)m;
    account(m->group->group, &m->base,
            sizeof *sm - sizeof *m + m->rack.len + sm->process.len + sm->host.len + tags_bytes(sm) +
                (size_t)(sm->offsets.count + sm->end_offsets.count) * sizeof(struct task_offset) +
                count_partitions(m) * FOOTPRINT_TASK_BYTES);
}

void consumer_regex_account(struct consumer_group *c, struct resolved_regex *r)
{
    int64_t bytes = (int64_t)(sizeof *r + r->text.len + r->topics.bytes) + FOOTPRINT_ENTRY_BYTES;
    group_charge(c->group, bytes - r->bytes);
    r->bytes = bytes;
}

// A share group has fewer assignments than partitions plus subscribed names, so these two pay for them.
static size_t subscription_bytes(size_t bytes, int32_t count)
{
    return bytes + (size_t)count * FOOTPRINT_ENTRY_BYTES;
}

void share_member_account(struct share_group_member *m)
{
    account(m->group->group, &m->base, m->rack.len + subscription_bytes(m->topics.bytes, m->topics.count));
}

void share_state_account(struct share_group *c)
{
    int64_t bytes =
        ((int64_t)c->initializing.count + c->initialized.count + c->deleting.count + c->appeared.count) *
        FOOTPRINT_SHARE_PARTITION_BYTES;
    group_charge(c->group, bytes - c->state_bytes);
    c->state_bytes = bytes;
}

// ---- requests

int16_t footprint_check_growth(struct shard *s, const struct group *g, struct shard_call *call,
                               struct slice id, int64_t bytes)
{
    if (group_may_grow(s, g, id, bytes))
        return KE_NONE;
    return shard_refuse(call, KE_GROUP_MAX_SIZE_REACHED,
                        "The coordinator's memory for groups is used up; delete unused groups or raise "
                        "kraft.memory.budget.bytes.");
}

// What a request takes beyond its `useful` bytes while it is held, such as unknown tagged fields.
static int64_t held_excess(const struct shard_call *call, int64_t useful)
{
    int64_t excess = (int64_t)call->request_bytes - useful - HELD_BYTES_FREE;
    return excess > 0 ? excess : 0;
}

// How much longer a string gets; null leaves it as it is.
static int64_t text_growth(struct slice now, struct slice next)
{
    return slice_is_null(next) ? 0 : (int64_t)next.len - (int64_t)now.len;
}

static bool fits_in_record(const struct classic_group *c, const struct classic_member *known,
                           const struct kp_join_group_request *in)
{
    int64_t growth =
        shortest_metadata(in->protocols, in->protocols_count) - (known ? known->subscription_bytes : 0);
    return growth <= 0 || (c ? c->subscription_bytes : 0) + growth <= CLASSIC_GROUP_BYTES_MAX;
}

int16_t footprint_check_join(struct shard *s, struct shard_call *call, const struct kp_join_group_request *in)
{
    struct group *g = group_find(s, in->group_id);
    const struct roster *roster = !g            ? NULL
                                  : g->consumer ? &g->consumer->roster
                                  : g->classic  ? &g->classic->roster
                                                : NULL;
    struct member *known = roster ? roster_find_joiner(roster, in) : NULL;
    if (!(g && g->consumer) && !fits_in_record(g ? g->classic : NULL, classic_member_of(known), in)) {
        log_warn(
            s->log, "group",
            "join refused: the subscriptions are too large to store; split the group or use the consumer "
            "protocol",
            "group=" SLICE_FMT " limit_bytes=%u", SLICE_ARG(in->group_id), CLASSIC_GROUP_BYTES_MAX);
        return KE_GROUP_MAX_SIZE_REACHED;
    }
    int64_t protocols = protocols_bytes(in->protocols, in->protocols_count);
    int64_t bytes = held_excess(call, protocols);
    if (!known) // the held request has the protocols too
        bytes += MEMBER_BYTES + 2 * protocols +
                 (int64_t)(call->client_id.len + in->group_instance_id.len + in->protocol_type.len);
    else if (protocols > HELD_BYTES_FREE) // small subscriptions change in every rebalance
        bytes += protocols - protocols_bytes(known->protocols, known->protocols_count);
    return footprint_check_growth(s, g, call, in->group_id, bytes);
}

int16_t footprint_check_sync(struct group *g, struct shard_call *call, const struct kp_sync_group_request *in)
{
    int64_t assigned = 0;
    int64_t stated = 0;
    for (int32_t i = 0; i < in->assignments_count; i++) {
        assigned += (int64_t)in->assignments[i].assignment.len;
        stated += (int64_t)(in->assignments[i].member_id.len + in->assignments[i].assignment.len) +
                  FOOTPRINT_ENTRY_BYTES;
    }
    // A group can always finish a rebalance with assignments that are no larger than its members.
    int64_t allowed =
        g->classic->subscription_bytes + (int64_t)roster_count(&g->classic->roster) * MEMBER_BYTES;
    int64_t bytes = held_excess(call, stated) + (assigned > allowed + HELD_BYTES_FREE ? assigned : 0);
    return footprint_check_growth(g->shard, g, call, g->id, bytes);
}

int16_t footprint_check_heartbeat(struct shard *s, struct shard_call *call,
                                  const struct kp_consumer_group_heartbeat_request *in)
{
    static const struct consumer_member nobody;
    const struct group *g = group_find(s, in->group_id);
    struct member *found = g && g->consumer ? roster_find(&g->consumer->roster, in->member_id) : NULL;
    if (!found && in->member_epoch != EPOCH_JOIN)
        return KE_NONE; // refused as unknown
    const struct consumer_member *m = found ? consumer_member_of(found) : &nobody;
    int64_t bytes = found ? 0 : MEMBER_BYTES + (int64_t)in->member_id.len;
    bytes += text_growth(m->base.client_id, call->client_id) +
             text_growth(m->base.instance_id, in->instance_id) + text_growth(m->rack, in->rack_id) +
             text_growth(m->regex, in->subscribed_topic_regex);
    if (in->subscribed_topic_names_count >= 0)
        bytes += (int64_t)name_set_bytes(in->subscribed_topic_names, in->subscribed_topic_names_count) -
                 (int64_t)m->topics.bytes;
    return footprint_check_growth(s, g, call, in->group_id, bytes);
}

int16_t footprint_check_share_heartbeat(struct shard *s, struct shard_call *call,
                                        const struct kp_share_group_heartbeat_request *in,
                                        const struct share_group_member *known)
{
    static const struct share_group_member nobody;
    const struct share_group_member *m = known ? known : &nobody;
    int64_t bytes = known ? 0 : MEMBER_BYTES + (int64_t)in->member_id.len;
    bytes += text_growth(m->base.client_id, call->client_id) + text_growth(m->rack, in->rack_id);
    int32_t count = in->subscribed_topic_names_count;
    if (count >= 0)
        bytes += (int64_t)subscription_bytes(name_set_bytes(in->subscribed_topic_names, count), count) -
                 (int64_t)subscription_bytes(m->topics.bytes, m->topics.count);
    if (in->member_epoch == EPOCH_JOIN) // it may be held
        bytes += held_excess(call, (int64_t)name_set_bytes(in->subscribed_topic_names, count));
    return footprint_check_growth(s, group_find(s, in->group_id), call, in->group_id, bytes);
}

static int64_t offsets_growth(const struct task_offsets *now, int32_t count)
{
    return count < 0 ? 0 : ((int64_t)count - now->count) * (int64_t)sizeof(struct task_offset);
}

int64_t footprint_streams_growth(const struct shard_call *call,
                                 const struct kp_streams_group_heartbeat_request *in,
                                 const struct streams_member *known)
{
    static const struct streams_member nobody;
    const struct streams_member *m = known ? known : &nobody;
    int64_t bytes = known ? 0 : MEMBER_BYTES + (int64_t)in->member_id.len;
    bytes += text_growth(m->base.base.client_id, call->client_id) +
             text_growth(m->base.base.instance_id, in->instance_id) + text_growth(m->base.rack, in->rack_id) +
             text_growth(m->process, in->process_id) +
             text_growth(m->host, in->user_endpoint ? in->user_endpoint->host : SLICE_NULL);
    if (in->client_tags_count >= 0)
        bytes -= (int64_t)tags_bytes(m);
    for (int32_t i = 0; i < in->client_tags_count; i++)
        bytes += FOOTPRINT_ENTRY_BYTES + (int64_t)(in->client_tags[i].key.len + in->client_tags[i].value.len);
    int64_t offsets = offsets_growth(&m->offsets, in->task_offsets_count) +
                      offsets_growth(&m->end_offsets, in->task_end_offsets_count);
    // A member reports the tasks that it was given, whose charge has room for that.
    int64_t reported = (int64_t)in->task_offsets_count + in->task_end_offsets_count;
    return reported <= 2 * (int64_t)count_partitions(&m->base) ? bytes : bytes + offsets;
}
