// SPDX-License-Identifier: Apache-2.0
// Listing, describing and deleting groups.
#include "core/config/check.h"
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/mirror/drill_offsets.h"
#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"
#include "core/security/authorize.h"

enum { MEMBER_TYPE_CLASSIC = 0, MEMBER_TYPE_CONSUMER = 1 };

const char *group_state_name(struct group *g)
{
    if (group_is_empty(g))
        return "Empty";
    if (g->share)
        return "Stable";
    if (g->streams && g->streams->validated_epoch != g->streams->topology->value.epoch)
        return "NotReady";
    struct consumer_group *c = group_reconciled(g);
    if (c && c->epoch > c->target_epoch)
        return "Assigning";
    if (c)
        return consumer_is_stable(c) ? "Stable" : "Reconciling";
    if (g->classic->state == CLASSIC_PREPARING)
        return "PreparingRebalance";
    return g->classic->state == CLASSIC_COMPLETING ? "CompletingRebalance" : "Stable";
}

const char *group_type_name(const struct group *g)
{
    return g->share ? "share" : group_reconciled(g) ? group_reconciled(g)->kind->name : "classic";
}

static bool passes(const struct slice *filter, int32_t count, const char *value)
{
    for (int32_t i = 0; i < count; i++)
        if (text_equal_fold(config_trim(filter[i]), value))
            return true;
    return count == 0;
}

void group_list(struct shard *s, struct shard_call *call, const struct kp_list_groups_request *in,
                struct kp_list_groups_response *out)
{
    const struct hmap *groups = &group_shard_of(s)->groups;
    authorize_note_listing(call->ctx, ACL_DESCRIBE, ACL_GROUP);
    bool sees_all = authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    out->groups = ARENA_ARRAY(call->arena, out->groups, hmap_count(groups));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(groups, &at));) {
        struct group *g = slot->value;
        const char *state = group_state_name(g);
        const char *type = group_type_name(g);
        if (!passes(in->states_filter, in->states_filter_count, state) ||
            !passes(in->types_filter, in->types_filter_count, type))
            continue;
        if (!sees_all && !authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_GROUP, g->id))
            continue;
        struct kp_list_groups_response_listed_group *to = &out->groups[out->groups_count++];
        to->group_id = arena_dup_slice(call->arena, g->id);
        to->group_state = slice_str(state);
        to->group_type = slice_str(type);
        if (g->share)
            to->protocol_type = SHARE_PROTOCOL_TYPE;
        else if (group_reconciled(g))
            to->protocol_type = slice_str(type);
        else if (g->classic)
            to->protocol_type = arena_dup_slice(call->arena, g->classic->protocol_type);
    }
}

// Kafka's tools print this message, and scripts look for it.
int16_t group_not_found(struct shard_call *call, struct slice id, const char *problem)
{
    return shard_refuse(call, KE_GROUP_ID_NOT_FOUND,
                        arena_printf(call->arena, "Group " SLICE_FMT " %s.", SLICE_ARG(id), problem));
}

int16_t group_describe_classic(struct shard *s, struct shard_call *call,
                               struct kp_describe_groups_response_described_group *out)
{
    struct group *g = group_find(s, out->group_id);
    if (!g || group_reconciled(g) || g->share)
        return group_not_found(call, out->group_id, g ? "is not a classic group" : "not found");
    out->group_state = slice_str(group_state_name(g));
    struct classic_group *c = g->classic;
    if (!c)
        return KE_NONE;
    struct arena *arena = call->arena;
    struct slice protocol = c->state == CLASSIC_STABLE ? c->protocol : SLICE_NULL;
    out->protocol_type = arena_dup_slice(arena, c->protocol_type);
    out->protocol_data = arena_dup_slice(arena, protocol);
    out->members = ARENA_ARRAY(arena, out->members, roster_count(&c->roster));
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct classic_member *m = classic_member_at(it);
        out->members[out->members_count++] = (struct kp_describe_groups_response_described_group_member){
            .member_id = arena_dup_slice(arena, m->base.id),
            .group_instance_id = arena_dup_slice(arena, m->base.instance_id),
            .client_id = arena_dup_slice(arena, m->base.client_id),
            .client_host = arena_dup_slice(arena, m->base.client_host),
            .member_metadata = arena_dup_slice(arena, member_metadata(&m->base, protocol)),
            .member_assignment = arena_dup_slice(arena, m->assignment),
        };
    }
    return KE_NONE;
}

// False if the caller may not see one of the topics.
static bool describe_assignment(struct shard *s, struct shard_call *call, const struct partition_set *set,
                                struct kp_consumer_group_describe_response_assignment *out)
{
    int32_t count;
    const struct topic_run *runs = partition_set_runs(set, call->arena, &count);
    out->topic_partitions = ARENA_ARRAY(call->arena, out->topic_partitions, count);
    for (int32_t i = 0; i < count; i++) {
        const struct image_topic *t = image_topic(s->image, runs[i].topic);
        if (!t)
            continue;
        if (!authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(t)))
            return false;
        out->topic_partitions[out->topic_partitions_count++] =
            (struct kp_consumer_group_describe_response_topic_partitions){
                .topic_id = runs[i].topic,
                .topic_name = arena_dup_slice(call->arena, topic_name(t)),
                .partitions = runs[i].indexes,
                .partitions_count = runs[i].count,
            };
    }
    return true;
}

static bool describe_member(struct shard *s, struct shard_call *call, const struct consumer_member *m,
                            struct kp_consumer_group_describe_response_member *out)
{
    struct arena *arena = call->arena;
    *out = (struct kp_consumer_group_describe_response_member){
        .member_id = arena_dup_slice(arena, m->base.id),
        .instance_id = arena_dup_slice(arena, m->base.instance_id),
        .rack_id = arena_dup_slice(arena, m->rack),
        .member_epoch = m->current.epoch,
        .client_id = arena_dup_slice(arena, m->base.client_id),
        .client_host = arena_dup_slice(arena, m->base.client_host),
        .subscribed_topic_names = ARENA_ARRAY(arena, m->topics.names, m->topics.count),
        .subscribed_topic_names_count = m->topics.count,
        .subscribed_topic_regex = arena_dup_slice(arena, m->regex),
        .member_type = consumer_is_classic(m) ? MEMBER_TYPE_CLASSIC : MEMBER_TYPE_CONSUMER,
    };
    for (int32_t i = 0; i < m->topics.count; i++)
        out->subscribed_topic_names[i] = arena_dup_slice(arena, m->topics.names[i]);
    struct partition_set owned = partition_set_copy(&m->current.assigned);
    for (int32_t i = 0; i < m->current.revoking.count; i++)
        partition_set_add(&owned, m->current.revoking.items[i]);
    partition_set_sort(&owned);
    bool visible = describe_assignment(s, call, &owned, &out->assignment) &&
                   describe_assignment(s, call, &m->target, &out->target_assignment);
    partition_set_free(&owned);
    return visible;
}

int16_t group_describe_consumer(struct shard *s, struct shard_call *call,
                                struct kp_consumer_group_describe_response_described_group *out)
{
    struct group *g = group_find(s, out->group_id);
    if (!g || !g->consumer)
        return group_not_found(call, out->group_id, g ? "is not a consumer group" : "not found");
    struct consumer_group *c = g->consumer;
    out->group_state = slice_str(group_state_name(g));
    out->group_epoch = c->epoch;
    out->assignment_epoch = c->target_epoch;
    out->assignor_name = slice_str(consumer_assignor(c)->name);
    out->members = ARENA_ARRAY(call->arena, out->members, roster_count(&c->roster));
    out->members_count = roster_count(&c->roster);
    int32_t place = out->members_count; // the newest member comes first
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (!describe_member(s, call, consumer_member_at(it), &out->members[--place]))
            return shard_refuse(call, KE_TOPIC_AUTHORIZATION_FAILED,
                                "The group reads topics that you may not describe.");
    }
    return KE_NONE;
}

int16_t group_delete(struct shard *s, struct shard_call *call, struct slice group_id)
{
    struct group *g = group_find(s, group_id);
    if (!g)
        return KE_GROUP_ID_NOT_FOUND;
    if (!group_is_empty(g))
        return KE_NON_EMPTY_GROUP;
    if (drill_offsets_need_any(g))
        return shard_refuse(
            call, KE_POLICY_VIOLATION,
            "It has offsets from before a mirror's drill, which the discard must bring back.");
    if (former_offsets_are_held(s, group_id) || topic_positions_are_held(g))
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    int16_t error = (int16_t)(g->share ? share_group_prepare_deletion(g->share, call) : KE_NONE);
    if (error != KE_NONE || call->awaits)
        return error;
    log_info(s->log, "group", "group deleted", "group=" SLICE_FMT, SLICE_ARG(group_id));
    struct former_offsets former = former_offsets_begin(s, g, CHANGE_GROUP_DELETED);
    former_offsets_add_all(&former, g);
    group_erase(g);
    former_offsets_report(s, call, group_id, &former);
    return KE_NONE;
}
