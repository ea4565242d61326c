// SPDX-License-Identifier: Apache-2.0
// Classic clients in a consumer group, as during a rolling migration.
//
// The coordinator plays the leader. JoinGroup reports what the client owns and reconciles it, SyncGroup
// delivers the assignment, and Heartbeat asks for another round. The generation is the member's epoch.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/embedded.h"
#include "core/group/unsettled.h"

static bool is_classic_member(const struct consumer_group *c, const struct kp_join_group_request *in)
{
    struct member *m = roster_find_joiner(&c->roster, in);
    return m && consumer_is_classic(consumer_member_of(m));
}

static int16_t admit(struct consumer_group *c, const struct kp_join_group_request *in, struct slice id,
                     struct consumer_member **out)
{
    struct member *holder = roster_find_static(&c->roster, in->group_instance_id);
    if (in->member_id.len > 0 && !slice_is_null(in->group_instance_id)) {
        int16_t error = roster_identify(&c->roster, id, in->group_instance_id, &holder);
        if (error != KE_NONE)
            return error;
    } else if (holder) {
        consumer_replace_static(consumer_member_of(holder), id);
    }
    *out = consumer_find_or_add(c, id);
    return KE_NONE;
}

static struct member_change update_member(struct consumer_member *m, const struct shard_call *call,
                                          const struct kp_join_group_request *in,
                                          const struct kp_consumer_protocol_subscription *subscription)
{
    struct member_change change = {.details = member_set_client(&m->base, m->group->group->shard, call)};
    change.details |= member_set_join(&m->base, in);
    if (!slice_is_null(in->group_instance_id))
        change.details |= roster_set_instance(&m->group->roster, &m->base, in->group_instance_id);
    if (subscription->rack_id.len > 0)
        change.details |= text_set(&m->rack, subscription->rack_id);
    change.subscription = change.epoch =
        consumer_set_topics(m->group, &m->topics, subscription->topics, subscription->topics_count);
    consumer_update_regex(m, call, SLICE_LIT(""), &change);
    return change;
}

int16_t consumer_classic_join(struct consumer_group *c, struct shard_call *call,
                              const struct kp_join_group_request *in, struct kp_join_group_response *out)
{
    struct shard *s = c->group->shard;
    struct kp_consumer_protocol_subscription subscription;
    if (!consumer_has_room(c, in->member_id, in->group_instance_id))
        return KE_GROUP_MAX_SIZE_REACHED;
    if (!slice_equal(in->protocol_type, CONSUMER_PROTOCOL_TYPE) ||
        !roster_accepts(&c->roster, in->protocols, in->protocols_count))
        return unsettled_refuse_protocols(&c->roster, CONSUMER_PROTOCOL_TYPE, call, in);
    const struct group_settings *settings = group_settings_of(c->group);
    if (!settings->may_upgrade && !settings->may_downgrade && !is_classic_member(c, in))
        return shard_refuse(
            call, KE_INCONSISTENT_GROUP_PROTOCOL,
            "The group uses the consumer protocol, and group.consumer.migration.policy is disabled.");
    struct slice id = in->member_id.len > 0 ? in->member_id : consumer_make_member_id(c, call->arena);
    if (join_requires_member_id(call, in)) {
        out->member_id = id;
        return KE_MEMBER_ID_REQUIRED;
    }
    if (!embedded_read_subscription(s, in->protocols[0].metadata, &subscription))
        return shard_refuse(call, KE_INCONSISTENT_GROUP_PROTOCOL, "Its subscription cannot be read.");
    struct consumer_member *m = NULL;
    int16_t error = admit(c, in, id, &m);
    if (error != KE_NONE)
        return error;

    bool switches_protocol = m->has_target && !consumer_is_classic(m);
    struct member_change change = update_member(m, call, in, &subscription);
    struct partition_set owned = embedded_owned(s, &subscription);
    consumer_advance(m, change, &owned);
    partition_set_free(&owned);
    consumer_renew_session(m);
    consumer_start_rebalance_timer(m);
    out->member_id = id;
    out->generation_id = m->current.epoch;
    out->protocol_type = CONSUMER_PROTOCOL_TYPE;
    out->protocol_name = in->protocols[0].name;
    if (switches_protocol && migration_can_downgrade(c)) {
        out->protocol_name = arena_dup_slice(call->arena, roster_elect_protocol(&c->roster));
        migration_downgrade(c, change.subscription || !consumer_is_stable(c));
    }
    return KE_NONE;
}

static int16_t identify(struct consumer_group *c, struct slice id, struct slice instance_id,
                        int32_t generation, struct consumer_member **out)
{
    struct member *m;
    int16_t error = roster_identify(&c->roster, id, instance_id, &m);
    *out = consumer_member_of(m);
    if (error != KE_NONE)
        return error;
    if (!consumer_is_classic(*out))
        return KE_UNKNOWN_MEMBER_ID;
    return generation == (*out)->current.epoch ? KE_NONE : KE_ILLEGAL_GENERATION;
}

int16_t consumer_classic_sync(struct consumer_group *c, struct shard_call *call,
                              const struct kp_sync_group_request *in, struct kp_sync_group_response *out)
{
    struct consumer_member *m;
    int16_t error = identify(c, in->member_id, in->group_instance_id, in->generation_id, &m);
    if (error != KE_NONE)
        return error;
    if (!sync_matches_protocol(in, CONSUMER_PROTOCOL_TYPE, m->base.protocols[0].name))
        return KE_INCONSISTENT_GROUP_PROTOCOL;
    // A member that has to revoke is behind by design, and learns here what it may keep.
    if (m->current.epoch < c->target_epoch && m->current.state != MEMBER_UNREVOKED)
        return KE_REBALANCE_IN_PROGRESS;
    shard_timer_stop(c->group->shard, &m->rebalance);
    consumer_renew_session(m);
    out->protocol_type = in->protocol_type;
    out->protocol_name = in->protocol_name;
    out->assignment = embedded_write_assignment(c->group->shard, &m->base, &m->current.assigned, call->arena);
    return KE_NONE;
}

int16_t consumer_classic_heartbeat(struct consumer_group *c, const struct kp_heartbeat_request *in)
{
    struct consumer_member *m;
    int16_t error = identify(c, in->member_id, in->group_instance_id, in->generation_id, &m);
    if (error != KE_NONE)
        return error;
    consumer_renew_session(m);
    // Without a leader, no client watches the topics; a rejoin makes the group pick up their changes.
    log_offset version = group_shard_of(c->group->shard)->topics_version;
    if (c->topics_version != version && consumer_hash_topics(c) == c->topics_hash)
        c->topics_version = version;
    bool behind = m->current.epoch < c->epoch || c->topics_version != version;
    bool can_take_more = m->current.state == MEMBER_UNRELEASED && !consumer_awaits_release(m);
    if (!behind && !can_take_more && m->current.state != MEMBER_UNREVOKED)
        return KE_NONE;
    if (!shard_timer_running(&m->rebalance))
        consumer_start_rebalance_timer(m);
    return KE_REBALANCE_IN_PROGRESS;
}
