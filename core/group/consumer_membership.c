// SPDX-License-Identifier: Apache-2.0
// Identifies, admits and dismisses the senders of heartbeats, in consumer groups and streams groups.
#include "core/config/check.h"
#include "core/group/consumer.h"

static bool is_blank(struct slice text)
{
    return !slice_is_null(text) && config_trim(text).len == 0;
}

const char *consumer_check_identity(struct slice group_id, struct member_identity who, struct slice rack)
{
    if (is_blank(who.id))
        return "The member id must not be empty.";
    if (is_blank(group_id))
        return "The group id must not be empty.";
    if (is_blank(who.instance_id) || is_blank(rack))
        return "The instance id and the rack must be null or not empty.";
    if (who.epoch < EPOCH_STATIC_LEAVE)
        return "The member epoch must be -2 or more.";
    if (who.epoch == EPOCH_STATIC_LEAVE && slice_is_null(who.instance_id))
        return "Leaving with epoch -2 needs an instance id.";
    return NULL;
}

int16_t consumer_identify(struct consumer_group *c, struct shard_call *call, struct member_identity who,
                          struct consumer_member **out)
{
    // The group may have gone or changed its protocol while the member was away. Clients take
    // GROUP_ID_NOT_FOUND as fatal, so it is left to the join to tell whether the id is of the wrong type.
    if (!c)
        return shard_refuse(call, KE_UNKNOWN_MEMBER_ID, "There is no group of this type with this id.");
    struct member *m;
    int16_t error = roster_identify(&c->roster, who.id, who.instance_id, &m);
    *out = consumer_member_of(m);
    if (error == KE_UNKNOWN_MEMBER_ID)
        call->message = "The member is not in the group; it must join again.";
    if (error == KE_FENCED_INSTANCE_ID)
        call->message = "Another member has taken over this group.instance.id.";
    return error;
}

// The previous epoch means a lost answer, provided that the member owns nothing it should not.
int16_t consumer_check_epoch(const struct consumer_member *m, struct shard_call *call, int32_t epoch,
                             const struct partition_set *owned)
{
    const struct member_assignment *a = &m->current;
    if (epoch == a->epoch)
        return KE_NONE;
    if (epoch < a->epoch && epoch == a->previous_epoch && owned &&
        partition_set_count_common(owned, &a->assigned) == owned->count)
        return KE_NONE;
    return shard_refuse(
        call, KE_FENCED_MEMBER_EPOCH,
        arena_printf(call->arena,
                     "The member is at epoch %d, not %d; it must give up its partitions and join again.",
                     a->epoch, epoch));
}

int16_t consumer_admit(struct consumer_group *c, struct shard_call *call, struct member_identity who,
                       struct consumer_member **out)
{
    struct slice id = who.id.len > 0 ? who.id : consumer_make_member_id(c, call->arena);
    if (!consumer_has_room(c, id, who.instance_id))
        return shard_refuse(call, KE_GROUP_MAX_SIZE_REACHED,
                            arena_printf(call->arena, "The group is full: group.%s.max.size is %d.",
                                         c->kind->name, c->kind->size_max(c)));
    struct consumer_member *holder = consumer_member_of(roster_find_static(&c->roster, who.instance_id));
    struct consumer_member *namesake = consumer_member_of(roster_find(&c->roster, id));
    bool released = holder && (holder->current.epoch == EPOCH_STATIC_LEAVE || consumer_is_classic(holder));
    if (holder && holder != namesake && (namesake || !released))
        return shard_refuse(call, KE_UNRELEASED_INSTANCE_ID,
                            "Another member uses this group.instance.id; it must leave or time out first.");
    if (released)
        consumer_replace_static(holder, id);
    *out = consumer_find_or_add(c, id);
    return KE_NONE;
}

// A static member keeps its partitions for its successor until the session expires.
static void suspend(struct consumer_member *m)
{
    consumer_release_partitions(m);
    partition_set_free(&m->current.revoking);
    consumer_claim_partitions(m);
    m->current.epoch = EPOCH_STATIC_LEAVE;
    for (int32_t i = 0; i < m->current.assigned.count; i++)
        m->current.assigned.items[i].epoch = EPOCH_JOIN;
    shard_timer_stop(m->group->group->shard, &m->rebalance);
    m->group->kind->write_assignment(m);
}

void consumer_leave(struct consumer_member *m, int32_t epoch)
{
    struct consumer_group *c = m->group;
    if (epoch == EPOCH_STATIC_LEAVE) {
        suspend(m);
    } else {
        consumer_remove_member(m, rebalances_explain_leave(c->group, &m->base, SLICE_NULL));
        consumer_members_removed(c);
    }
}
