// SPDX-License-Identifier: Apache-2.0
// The epoch and the target assignment of a streams group.
#include "core/group/footprint.h"
#include "core/group/streams/streams.h"

#define QUIET_MS 500            // without a join; it ends an initial delay that no operator has set
#define TASKS_PER_MEMBER_FREE 8 // are assigned even if the memory budget is used up

void streams_resolve(struct streams_group *c)
{
    struct shard *s = c->base.group->shard;
    if (c->base.topics_version < 0 || c->base.topics_version != group_shard_of(s)->topics_version)
        topology_resolve(c->topology, s->image);
    c->base.topics_version = group_shard_of(s)->topics_version;
}

void streams_update_epoch(struct consumer_group *base, bool changed)
{
    struct streams_group *c = base->group->streams;
    streams_resolve(c);
    const struct topology *t = c->topology;
    int32_t validated_epoch = t->status == STATUS_READY ? t->value.epoch : -1;
    int32_t standby_replicas = streams_settings(c)->standby_replicas;
    if (!changed && t->hash == base->topics_hash && validated_epoch == c->validated_epoch &&
        standby_replicas == c->standby_replicas)
        return;
    if (t->status != STATUS_READY && t->status != STATUS_MISSING_INTERNAL_TOPICS &&
        t->hash != base->topics_hash)
        log_warn(base->group->shard->log, "group", "streams group is not ready",
                 "group=" SLICE_FMT " reason=%s", SLICE_ARG(base->group->id), t->detail.text);
    rebalances_note(base->group, NULL,
                    t->hash != base->topics_hash ? "the subscribed topics or their partitions changed"
                                                 : "the topology or the number of standby replicas changed");
    base->epoch++;
    base->topics_hash = t->hash;
    c->validated_epoch = validated_epoch;
    c->standby_replicas = standby_replicas;
    streams_write_epoch(c);
}

// The threads of an application start together, and the first assignment waits for them.
void streams_note_join(struct streams_group *c)
{
    const struct streams_settings *settings = streams_settings(c);
    int64_t now = c->base.group->shard->now;
    if (roster_count(&c->base.roster) == 1)
        c->assign_after = c->assign_by = now + settings->initial_delay_ms;
    if (now < c->assign_after && !settings->initial_delay_is_set)
        c->assign_after = now + QUIET_MS < c->assign_by ? now + QUIET_MS : c->assign_by;
}

int64_t streams_tasks_bytes(const struct topology *t, int32_t standby_replicas)
{
    int64_t copies = t->tasks_count;
    for (int32_t i = 0; t->tasks_count > 0 && i < t->value.subtopologies_count; i++)
        if (t->value.subtopologies[i].state_changelog_topics_count > 0)
            copies += (int64_t)t->tasks[i] * standby_replicas;
    return copies * FOOTPRINT_TASK_BYTES;
}

static int64_t count_targets(struct streams_group *c)
{
    int64_t count = 0;
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        count += consumer_member_at(it)->target.count;
    }
    return count;
}

static bool tasks_fit(struct streams_group *c, int64_t assigned)
{
    struct group *g = c->base.group;
    int32_t members = roster_count(&c->base.roster);
    int64_t bytes =
        streams_tasks_bytes(c->topology, c->standby_replicas < members ? c->standby_replicas : members - 1);
    return bytes <= (int64_t)members * TASKS_PER_MEMBER_FREE * FOOTPRINT_TASK_BYTES ||
           group_may_grow(g->shard, g, g->id, bytes - assigned * FOOTPRINT_TASK_BYTES);
}

const char *streams_update_target(struct streams_group *c)
{
    struct consumer_group *base = &c->base;
    struct shard *s = base->group->shard;
    if (s->now < c->assign_after)
        return "The first assignment waits for more members.";
    if (base->target_epoch >= base->epoch)
        return NULL;
    bool ready = c->topology->status == STATUS_READY;
    int64_t assigned = count_targets(c);
    if (assigned > 0 && consumer_assigned_within(base, streams_settings(c)->assignment_interval_ms))
        return "The next assignment waits for streams.assignment.interval.ms.";
    if (ready && !tasks_fit(c, assigned))
        return "The coordinator has no memory for more tasks; raise kraft.memory.budget.bytes.";
    struct partition_set *target = ARENA_ARRAY(&s->scratch, target, roster_count(&base->roster));
    if (ready)
        streams_assign(c, target);
    consumer_install_targets(base, target);
    log_info(s->log, "group", "target assignment computed",
             "group=" SLICE_FMT " epoch=%d members=%d tasks=%lld assignor=sticky", SLICE_ARG(base->group->id),
             base->epoch, roster_count(&base->roster), ready ? (long long)c->topology->tasks_count : 0);
    return NULL;
}
