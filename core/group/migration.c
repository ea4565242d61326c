// SPDX-License-Identifier: Apache-2.0
// Converts a group with members between the classic and the consumer protocol, keeping their assignments.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/embedded.h"

// ---- classic to consumer: when the first client of the consumer protocol joins

// Returns why the member cannot be converted, or NULL.
static const char *upgrade_member(struct consumer_group *c, const struct classic_member *from)
{
    struct shard *s = c->group->shard;
    struct kp_consumer_protocol_subscription subscription;
    struct kp_consumer_protocol_assignment assignment;
    if (!embedded_read_subscription(s, from->base.protocols[0].metadata, &subscription) ||
        !embedded_read_assignment(s, from->assignment, &assignment))
        return "a member's subscription or assignment is malformed";
    if (assignment.user_data.len > 0)
        return "its assignor passes custom data; switch to a built-in assignor or stop the group first";
    struct consumer_member *m = consumer_new_member(c);
    roster_add_copy(&c->roster, &m->base, &from->base);
    if (subscription.rack_id.len > 0)
        text_set(&m->rack, subscription.rack_id);
    name_set_assign(&m->topics, subscription.topics, subscription.topics_count);
    if (from->assignment.len ==
        0) // cleared by an aborted rebalance, during which cooperative clients go on consuming
        m->target = embedded_owned(s, &subscription);
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++) {
        const struct kp_consumer_protocol_assignment_topic_partition *t = &assignment.assigned_partitions[i];
        embedded_add_partitions(s, &m->target, t->topic, t->partitions, t->partitions_count);
    }
    partition_set_sort(&m->target);
    m->current = (struct member_assignment){
        .epoch = c->epoch, .previous_epoch = c->epoch, .assigned = partition_set_copy(&m->target)};
    for (int32_t i = 0; i < m->current.assigned.count; i++)
        m->current.assigned.items[i].epoch = c->epoch;
    return NULL;
}

// Builds g->consumer beside g->classic. Returns why that is not possible, or NULL.
static const char *build_consumer_group(struct group *g)
{
    if (!group_settings_of(g)->may_upgrade)
        return "group.consumer.migration.policy does not allow it";
    if (!slice_equal(g->classic->protocol_type, CONSUMER_PROTOCOL_TYPE))
        return "its members are not consumers";
    if (roster_count(&g->classic->roster) > group_settings_of(g)->consumer_size_max)
        return "it exceeds group.consumer.max.size";
    struct consumer_group *c = consumer_create(g);
    c->epoch = c->target_epoch = g->classic->generation;
    LIST_FOR_EACH(it, &g->classic->roster.members)
    {
        const char *problem = upgrade_member(c, classic_member_at(it));
        if (problem)
            return problem;
    }
    c->topics_hash = consumer_hash_topics(c);
    return NULL;
}

int16_t migration_upgrade(struct group *g, struct shard_call *call, struct slice instance_id)
{
    const char *problem = build_consumer_group(g);
    struct consumer_group *c = g->consumer;
    if (problem) {
        consumer_free(c);
        return shard_refuse(call, KE_GROUP_ID_NOT_FOUND,
                            arena_printf(call->arena,
                                         "The classic group cannot switch to the consumer protocol: %s.",
                                         problem));
    }
    if (!consumer_has_room(c, SLICE_NULL, instance_id)) {
        consumer_free(c);
        return shard_refuse(call, KE_GROUP_MAX_SIZE_REACHED, "The group is at group.consumer.max.size.");
    }
    c->target_is_stale = g->classic->state != CLASSIC_STABLE;
    LIST_FOR_EACH(it, &g->classic->roster.members)
    {
        classic_answer_join(classic_member_at(it), KE_REBALANCE_IN_PROGRESS);
        classic_answer_sync(classic_member_at(it), KE_REBALANCE_IN_PROGRESS);
    }
    classic_free(g->classic);
    group_write(g, (struct record_key){.type = RECORD_CLASSIC_GROUP}, NULL, 0);
    consumer_write_epoch(c);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        consumer_write_member(consumer_member_at(it));
        consumer_write_target(consumer_member_at(it));
        consumer_write_assignment(consumer_member_at(it));
    }
    consumer_write_target_epoch(c);
    consumer_activate(c);
    log_info(g->shard->log, "group", "switched to the consumer protocol", "group=" SLICE_FMT,
             SLICE_ARG(g->id));
    return KE_NONE;
}

// ---- consumer to classic: when the last client of the consumer protocol is gone

bool migration_can_downgrade(struct consumer_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (!consumer_is_classic(consumer_member_at(it)))
            return false;
    }
    const struct group_settings *settings = group_settings_of(c->group);
    return settings->may_downgrade && roster_count(&c->roster) > 0 &&
           roster_count(&c->roster) <= settings->classic_size_max;
}

void migration_downgrade(struct consumer_group *c, bool rebalance)
{
    struct group *g = c->group;
    struct classic_group *to = classic_create(g);
    to->generation = c->epoch;
    classic_set_state(to, CLASSIC_STABLE);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct consumer_member *from = consumer_member_at(it);
        struct classic_member *m = classic_new_member(to);
        roster_add_copy(&to->roster, &m->base, &from->base);
        text_set(&m->assignment,
                 embedded_write_assignment(g->shard, &from->base, &from->target, &g->shard->scratch));
    }
    classic_set_protocol_type(to, CONSUMER_PROTOCOL_TYPE);
    text_set(&to->protocol, roster_elect_protocol(&to->roster));
    consumer_write_tombstones(c);
    consumer_free(c);
    classic_write(to);
    classic_activate(to);
    log_info(g->shard->log, "group", "switched to the classic protocol", "group=" SLICE_FMT,
             SLICE_ARG(g->id));
    if (rebalance)
        classic_rebalance(to, "the group switched protocols");
}
