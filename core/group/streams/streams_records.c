// SPDX-License-Identifier: Apache-2.0
// Writes and replays the records of a streams group, which are Kafka's. Each writer is followed by its
// reader.
//
// A topology is written once, before any task, so compaction leaves it ahead of the tasks that refer to it.
#include "core/config/check.h"
#include "core/group/footprint.h"
#include "core/group/streams/streams.h"
#include "core/protocol/gen/streams_group_current_member_assignment_value.h"
#include "core/protocol/gen/streams_group_metadata_value.h"
#include "core/protocol/gen/streams_group_target_assignment_member_value.h"
#include "core/protocol/gen/streams_group_target_assignment_metadata_value.h"

#define STANDBY_REPLICAS_KEY "num.standby.replicas"
#define REQUIRED_TAGS_KEY "rack.aware.assignment.tags"
#define STATE_STORED_FROM 1 // streams records number the states of enum member_state from here

typedef struct kp_streams_group_member_metadata_value member_value;
typedef struct kp_streams_group_target_assignment_member_value target_value;
typedef struct kp_streams_group_target_assignment_member_value_task_ids target_tasks;
typedef struct kp_streams_group_current_member_assignment_value assignment_value;
typedef struct kp_streams_group_current_member_assignment_value_task_ids assigned_tasks;

static void put(struct consumer_group *c, enum group_record type, struct slice name, const void *value)
{
    group_write(c->group, (struct record_key){.type = type, .name = name}, value, 0);
}

// ---- the group

void streams_write_topology(struct streams_group *c)
{
    put(&c->base, RECORD_STREAMS_TOPOLOGY, SLICE_NULL, &c->topology->value);
}

void streams_write_epoch(struct streams_group *c)
{
    struct group *g = c->base.group;
    struct kp_streams_group_metadata_value_last_assignment_config configs[] = {
        {.key = SLICE_LIT(STANDBY_REPLICAS_KEY),
         .value = slice_str(arena_printf(&g->shard->scratch, "%d", c->standby_replicas))},
        {.key = SLICE_LIT(REQUIRED_TAGS_KEY), .value = streams_settings(c)->required_tags},
    };
    struct kp_streams_group_metadata_value value = {
        .epoch = c->base.epoch,
        .metadata_hash = c->base.topics_hash,
        .validated_topology_epoch = c->validated_epoch,
        .last_assignment_configs = configs,
        .last_assignment_configs_count = configs[1].value.len > 0 ? 2 : 1,
        .stored_description_topology_epoch = c->stored_description_epoch,
        .failed_description_topology_epoch = c->failed_description_epoch,
    };
    g->changed_at = g->shard->wall;
    put(&c->base, RECORD_STREAMS_EPOCH, SLICE_NULL, &value);
}

static void replay_epoch(struct streams_group *c, const struct kp_streams_group_metadata_value *value)
{
    if (!value) {
        streams_free(c);
        return;
    }
    c->base.epoch = value->epoch;
    c->base.topics_hash = value->metadata_hash;
    c->validated_epoch = value->validated_topology_epoch;
    c->stored_description_epoch = value->stored_description_topology_epoch;
    c->failed_description_epoch = value->failed_description_topology_epoch;
    for (int32_t i = 0; i < value->last_assignment_configs_count; i++) {
        int64_t n;
        if (slice_equal_str(value->last_assignment_configs[i].key, STANDBY_REPLICAS_KEY) &&
            config_read_long(value->last_assignment_configs[i].value, &n))
            c->standby_replicas = (int32_t)n;
    }
}

void streams_write_target_epoch(struct consumer_group *c)
{
    struct kp_streams_group_target_assignment_metadata_value value = {.assignment_epoch = c->target_epoch,
                                                                      .assignment_timestamp = c->target_time};
    put(c, RECORD_STREAMS_TARGET_EPOCH, SLICE_NULL, &value);
}

static void replay_target_epoch(struct consumer_group *c,
                                const struct kp_streams_group_target_assignment_metadata_value *value)
{
    c->target_epoch = value ? value->assignment_epoch : 0;
    c->target_time = value ? value->assignment_timestamp : 0;
}

// ---- members

void streams_write_member(struct consumer_member *base)
{
    const struct streams_member *m = streams_member_of(base);
    struct kp_streams_group_member_metadata_value_endpoint endpoint = {.host = m->host, .port = m->port};
    member_value value = {
        .instance_id = base->base.instance_id,
        .rack_id = base->rack,
        .client_id = base->base.client_id,
        .client_host = base->base.client_host,
        .rebalance_timeout_ms = base->base.rebalance_timeout_ms,
        .topology_epoch = m->topology_epoch,
        .process_id = m->process,
        .user_endpoint = slice_is_null(m->host) ? NULL : &endpoint,
        .client_tags = m->tags,
        .client_tags_count = m->tags_count,
    };
    put(base->group, RECORD_STREAMS_MEMBER, base->base.id, &value);
    streams_member_account(base);
}

static void replay_member(struct consumer_member *base, const member_value *value)
{
    if (!value) {
        consumer_free_member(base);
        return;
    }
    struct streams_member *m = streams_member_of(base);
    roster_set_instance(&base->group->roster, &base->base, value->instance_id);
    text_set(&base->rack, value->rack_id);
    text_set(&base->base.client_id, value->client_id);
    text_set(&base->base.client_host, value->client_host);
    base->base.rebalance_timeout_ms = value->rebalance_timeout_ms;
    m->topology_epoch = value->topology_epoch;
    streams_set_process(m, value->process_id);
    text_set(&m->host, value->user_endpoint ? value->user_endpoint->host : SLICE_NULL);
    m->port = value->user_endpoint ? value->user_endpoint->port : 0;
    streams_set_tags(m, value->client_tags, value->client_tags_count);
}

void streams_write_target(struct consumer_member *m)
{
    const struct topology *t = streams_group_of(m)->topology;
    struct arena *scratch = &m->group->group->shard->scratch;
    target_value value = {0};
    TASKS_TO_MESSAGE(value.active_tasks, value.active_tasks_count, t, &m->target, TASK_ACTIVE, scratch);
    TASKS_TO_MESSAGE(value.standby_tasks, value.standby_tasks_count, t, &m->target, TASK_STANDBY, scratch);
    m->has_target = true;
    put(m->group, RECORD_STREAMS_TARGET, m->base.id, &value);
    streams_member_account(m);
}

static void load_target(struct consumer_member *m, const target_tasks *tasks, int32_t count,
                        enum task_role role)
{
    for (int32_t i = 0; i < count; i++) {
        int32_t place = topology_find(streams_group_of(m)->topology, tasks[i].subtopology_id);
        if (place >= 0)
            partition_set_add_topic(&m->target, task_key(place, role), tasks[i].partitions,
                                    tasks[i].partitions_count);
    }
}

static void replay_target(struct consumer_member *m, const target_value *value)
{
    partition_set_free(&m->target);
    m->has_target = value != NULL;
    if (!value)
        return;
    load_target(m, value->active_tasks, value->active_tasks_count, TASK_ACTIVE);
    load_target(m, value->standby_tasks, value->standby_tasks_count, TASK_STANDBY);
    load_target(m, value->warmup_tasks, value->warmup_tasks_count, TASK_STANDBY);
    partition_set_sort(&m->target);
}

// Only active tasks have an epoch in the record.
static assigned_tasks *store_tasks(const struct consumer_member *m, const struct partition_set *set,
                                   enum task_role role, int32_t *count)
{
    struct arena *scratch = &m->group->group->shard->scratch;
    const struct task_run *runs = streams_task_runs(streams_group_of(m)->topology, set, role, scratch, count);
    assigned_tasks *tasks = ARENA_ARRAY(scratch, tasks, *count);
    for (int32_t i = 0; i < *count; i++)
        tasks[i] = (assigned_tasks){.subtopology_id = runs[i].subtopology_id,
                                    .partitions = runs[i].partitions,
                                    .partitions_count = runs[i].count,
                                    .assignment_epochs = runs[i].epochs,
                                    .assignment_epochs_count = role == TASK_ACTIVE ? runs[i].count : 0};
    return tasks;
}

// Older records have no epoch per task; the member's stands in.
static void load_tasks(const struct consumer_member *m, struct partition_set *set,
                       const assigned_tasks *tasks, int32_t count, enum task_role role)
{
    for (const assigned_tasks *t = tasks; count > 0 && t < tasks + count; t++) {
        int32_t place = topology_find(streams_group_of(m)->topology, t->subtopology_id);
        for (int32_t p = 0; place >= 0 && p < t->partitions_count; p++) {
            int32_t epoch = p < t->assignment_epochs_count ? t->assignment_epochs[p] : m->current.epoch;
            partition_set_add(set, (struct assigned_partition){task_key(place, role), t->partitions[p],
                                                               epoch > 0 ? epoch : 0});
        }
    }
    partition_set_sort(set);
}

void streams_write_assignment(struct consumer_member *m)
{
    const struct member_assignment *a = &m->current;
    assignment_value v = {.member_epoch = a->epoch,
                          .previous_member_epoch = a->previous_epoch,
                          .state = (int8_t)(a->state + STATE_STORED_FROM)};
    v.active_tasks = store_tasks(m, &a->assigned, TASK_ACTIVE, &v.active_tasks_count);
    v.standby_tasks = store_tasks(m, &a->assigned, TASK_STANDBY, &v.standby_tasks_count);
    v.active_tasks_pending_revocation =
        store_tasks(m, &a->revoking, TASK_ACTIVE, &v.active_tasks_pending_revocation_count);
    v.standby_tasks_pending_revocation =
        store_tasks(m, &a->revoking, TASK_STANDBY, &v.standby_tasks_pending_revocation_count);
    put(m->group, RECORD_STREAMS_ASSIGNMENT, m->base.id, &v);
    streams_member_account(m);
}

static void replay_assignment(struct consumer_member *m, const assignment_value *v)
{
    struct member_assignment *a = &m->current;
    partition_set_free(&a->assigned);
    partition_set_free(&a->revoking);
    if (!v)
        return;
    a->state = (enum member_state)(uint8_t)(v->state - STATE_STORED_FROM);
    a->epoch = v->member_epoch;
    a->previous_epoch = v->previous_member_epoch;
    load_tasks(m, &a->assigned, v->active_tasks, v->active_tasks_count, TASK_ACTIVE);
    load_tasks(m, &a->assigned, v->standby_tasks, v->standby_tasks_count, TASK_STANDBY);
    load_tasks(m, &a->assigned, v->warmup_tasks, v->warmup_tasks_count, TASK_STANDBY);
    load_tasks(m, &a->revoking, v->active_tasks_pending_revocation, v->active_tasks_pending_revocation_count,
               TASK_ACTIVE);
    load_tasks(m, &a->revoking, v->standby_tasks_pending_revocation,
               v->standby_tasks_pending_revocation_count, TASK_STANDBY);
    load_tasks(m, &a->revoking, v->warmup_tasks_pending_revocation, v->warmup_tasks_pending_revocation_count,
               TASK_STANDBY);
}

// ---- tombstones, in the order that Kafka's loader requires

void streams_write_tombstones(struct streams_group *c)
{
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        consumer_write_member_tombstones(consumer_member_at(it));
    }
    put(&c->base, RECORD_STREAMS_TARGET_EPOCH, SLICE_NULL, NULL);
    put(&c->base, RECORD_STREAMS_EPOCH, SLICE_NULL, NULL);
    put(&c->base, RECORD_STREAMS_TOPOLOGY, SLICE_NULL, NULL);
}

void streams_replay(struct group *g, enum group_record type, struct slice member_id, const void *value)
{
    if (!g->streams && !value)
        return;
    struct streams_group *c = g->streams ? g->streams : streams_create(g);
    if (type == RECORD_STREAMS_EPOCH)
        replay_epoch(c, value);
    else if (type == RECORD_STREAMS_TARGET_EPOCH)
        replay_target_epoch(&c->base, value);
    else if (type == RECORD_STREAMS_TOPOLOGY)
        streams_set_topology(c, value ? topology_from_record(value) : NULL);
    else if (!value && !roster_find(&c->base.roster, member_id))
        return;
    else if (type == RECORD_STREAMS_MEMBER)
        replay_member(consumer_find_or_add(&c->base, member_id), value);
    else if (type == RECORD_STREAMS_TARGET)
        replay_target(consumer_find_or_add(&c->base, member_id), value);
    else
        replay_assignment(consumer_find_or_add(&c->base, member_id), value);
}
