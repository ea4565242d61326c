// SPDX-License-Identifier: Apache-2.0
// StreamsGroupDescribe: copies a streams group's topology, members and tasks into a response.
#include "core/group/streams/streams.h"
#include "core/security/authorize.h"

typedef struct kp_streams_group_describe_response_topic_info shown_topic;
typedef struct kp_streams_group_describe_response_key_value shown_pair;
typedef struct kp_streams_group_describe_response_task_offset shown_offset;

static struct slice *show_names(const struct slice *names, int32_t count, struct arena *arena)
{
    struct slice *copy = ARENA_ARRAY(arena, copy, count);
    for (int32_t i = 0; i < count; i++)
        copy[i] = arena_dup_slice(arena, names[i]);
    return copy;
}

static shown_pair show_pair(struct slice key, struct slice value, struct arena *arena)
{
    return (shown_pair){.key = arena_dup_slice(arena, key), .value = arena_dup_slice(arena, value)};
}

// Once the group is ready, the topics have the partition counts that were derived for them.
static shown_topic *show_topics(const struct topology *t, const internal_topic *topics, int32_t count,
                                struct arena *arena)
{
    shown_topic *shown = ARENA_ARRAY(arena, shown, count);
    for (int32_t i = 0; i < count; i++) {
        const internal_topic *from = &topics[i];
        const struct topology_topic *derived = hmap_get(&t->by_name, from->name);
        shown[i] = (shown_topic){
            .name = arena_dup_slice(arena, from->name),
            .partitions = t->status == STATUS_READY ? derived->partitions : from->partitions,
            .replication_factor = from->replication_factor,
            .topic_configs = ARENA_ARRAY(arena, shown->topic_configs, from->topic_configs_count),
            .topic_configs_count = from->topic_configs_count};
        for (int32_t k = 0; k < from->topic_configs_count; k++)
            shown[i].topic_configs[k] =
                show_pair(from->topic_configs[k].key, from->topic_configs[k].value, arena);
    }
    return shown;
}

static struct kp_streams_group_describe_response_topology *show_topology(const struct topology *t,
                                                                         struct arena *arena)
{
    struct kp_streams_group_describe_response_topology *out = arena_zalloc(arena, sizeof *out);
    out->epoch = t->value.epoch;
    out->subtopologies_count = t->value.subtopologies_count;
    out->subtopologies = ARENA_ARRAY(arena, out->subtopologies, out->subtopologies_count);
    for (int32_t i = 0; i < out->subtopologies_count; i++) {
        const subtopology *s = &t->value.subtopologies[i];
        out->subtopologies[i] = (struct kp_streams_group_describe_response_subtopology){
            .subtopology_id = arena_dup_slice(arena, s->subtopology_id),
            .source_topics = show_names(s->source_topics, s->source_topics_count, arena),
            .source_topics_count = s->source_topics_count,
            .repartition_sink_topics =
                show_names(s->repartition_sink_topics, s->repartition_sink_topics_count, arena),
            .repartition_sink_topics_count = s->repartition_sink_topics_count,
            .state_changelog_topics =
                show_topics(t, s->state_changelog_topics, s->state_changelog_topics_count, arena),
            .state_changelog_topics_count = s->state_changelog_topics_count,
            .repartition_source_topics =
                show_topics(t, s->repartition_source_topics, s->repartition_source_topics_count, arena),
            .repartition_source_topics_count = s->repartition_source_topics_count,
        };
    }
    return out;
}

static shown_offset *show_offsets(const struct topology *t, const struct task_offsets *offsets,
                                  struct arena *arena)
{
    shown_offset *shown = ARENA_ARRAY(arena, shown, offsets->count);
    for (int32_t i = 0; i < offsets->count; i++) {
        const struct task_offset *o = &offsets->items[i];
        shown[i] = (shown_offset){
            .subtopology_id = arena_dup_slice(arena, t->value.subtopologies[o->subtopology].subtopology_id),
            .partition = o->partition,
            .offset = o->offset};
    }
    return shown;
}

static struct kp_streams_group_describe_response_assignment
show_tasks(const struct topology *t, const struct partition_set *set, struct arena *arena)
{
    struct kp_streams_group_describe_response_assignment a = {0};
    TASKS_TO_MESSAGE(a.active_tasks, a.active_tasks_count, t, set, TASK_ACTIVE, arena);
    TASKS_TO_MESSAGE(a.standby_tasks, a.standby_tasks_count, t, set, TASK_STANDBY, arena);
    return a;
}

static void show_member(const struct topology *t, const struct streams_member *m, struct arena *arena,
                        struct kp_streams_group_describe_response_member *out)
{
    const struct member *base = &m->base.base;
    struct kp_streams_group_describe_response_endpoint endpoint = {.host = arena_dup_slice(arena, m->host),
                                                                   .port = m->port};
    *out = (struct kp_streams_group_describe_response_member){
        .member_id = arena_dup_slice(arena, base->id),
        .member_epoch = m->base.current.epoch,
        .instance_id = arena_dup_slice(arena, base->instance_id),
        .rack_id = arena_dup_slice(arena, m->base.rack),
        .client_id = arena_dup_slice(arena, base->client_id),
        .client_host = arena_dup_slice(arena, base->client_host),
        .topology_epoch = m->topology_epoch,
        .process_id = arena_dup_slice(arena, m->process),
        .user_endpoint = slice_is_null(m->host) ? NULL : arena_dup(arena, &endpoint, sizeof endpoint),
        .client_tags = ARENA_ARRAY(arena, out->client_tags, m->tags_count),
        .client_tags_count = m->tags_count,
        .task_offsets = show_offsets(t, &m->offsets, arena),
        .task_offsets_count = m->offsets.count,
        .task_end_offsets = show_offsets(t, &m->end_offsets, arena),
        .task_end_offsets_count = m->end_offsets.count,
        .assignment = show_tasks(t, &m->base.current.assigned, arena),
        .target_assignment = show_tasks(t, &m->base.target, arena),
    };
    for (int32_t i = 0; i < m->tags_count; i++)
        out->client_tags[i] = show_pair(m->tags[i].key, m->tags[i].value, arena);
}

int16_t group_describe_streams(struct shard *s, struct shard_call *call,
                               struct kp_streams_group_describe_response_described_group *out)
{
    struct group *g = group_find(s, out->group_id);
    if (!g || !g->streams)
        return group_not_found(call, out->group_id, g ? "is not a streams group" : "not found");
    struct streams_group *c = g->streams;
    for (int32_t i = 0; i < c->topology->topics_count; i++)
        if (!authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, c->topology->topics[i].name))
            return shard_refuse(call, KE_TOPIC_AUTHORIZATION_FAILED,
                                "The group uses topics that you may not describe.");
    streams_resolve(c);
    out->group_state = slice_str(group_state_name(g));
    out->group_epoch = c->base.epoch;
    out->assignment_epoch = c->base.target_epoch;
    out->assignor_name = SLICE_LIT("sticky");
    out->topology = show_topology(c->topology, call->arena);
    out->members = ARENA_ARRAY(call->arena, out->members, roster_count(&c->base.roster));
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        show_member(c->topology, streams_member_at(it), call->arena, &out->members[out->members_count++]);
        if (shard_call_is_full(call))
            return shard_refuse(call, KE_INVALID_REQUEST, "The response is too large; request less at once.");
    }
    return KE_NONE;
}
