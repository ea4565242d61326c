// SPDX-License-Identifier: Apache-2.0
// Writes and replays the records of a consumer group. Each writer is followed by its reader.
#include "core/group/footprint.h"

typedef struct kp_consumer_group_member_metadata_value member_value;
typedef struct kp_consumer_group_member_metadata_value_classic_member_metadata classic_details;
typedef struct kp_consumer_group_target_assignment_member_value target_value;
typedef struct kp_consumer_group_current_member_assignment_value assignment_value;
typedef struct kp_consumer_group_current_member_assignment_value_topic_partitions stored_topic;

static void put(struct consumer_group *c, enum group_record type, struct slice name, const void *value)
{
    group_write(c->group, (struct record_key){.type = type, .name = name}, value, 0);
}

static struct arena *scratch_of(const struct consumer_member *m)
{
    return &m->group->group->shard->scratch;
}

// ---- the group

void consumer_write_epoch(struct consumer_group *c)
{
    struct kp_consumer_group_metadata_value value = {.epoch = c->epoch, .metadata_hash = c->topics_hash};
    c->group->changed_at = c->group->shard->wall;
    put(c, RECORD_GROUP_EPOCH, SLICE_NULL, &value);
}

static void replay_epoch(struct consumer_group *c, const struct kp_consumer_group_metadata_value *value)
{
    if (!value) {
        consumer_free(c);
        return;
    }
    c->epoch = value->epoch;
    c->topics_hash = value->metadata_hash;
}

void consumer_write_target_epoch(struct consumer_group *c)
{
    struct kp_consumer_group_target_assignment_metadata_value value = {
        .assignment_epoch = c->target_epoch, .assignment_timestamp = c->target_time};
    put(c, RECORD_TARGET_EPOCH, SLICE_NULL, &value);
}

static void replay_target_epoch(struct consumer_group *c,
                                const struct kp_consumer_group_target_assignment_metadata_value *value)
{
    c->target_epoch = value ? value->assignment_epoch : 0;
    c->target_time = value ? value->assignment_timestamp : 0;
}

void consumer_write_regex(struct consumer_group *c, const struct resolved_regex *r)
{
    struct kp_consumer_group_regular_expression_value value = {.topics = r->topics.names,
                                                               .topics_count = r->topics.count,
                                                               .version = r->version,
                                                               .timestamp = r->resolved_at};
    put(c, RECORD_REGEX, r->text, &value);
}

static void replay_regex(struct consumer_group *c, struct slice text,
                         const struct kp_consumer_group_regular_expression_value *value)
{
    struct resolved_regex *r = consumer_add_regex(c, text);
    if (!value) {
        consumer_free_regex(c, r);
        return;
    }
    name_set_assign(&r->topics, value->topics, value->topics_count);
    r->version = value->version;
    r->resolved_at = value->timestamp;
}

// ---- members

void consumer_write_member(struct consumer_member *m)
{
    classic_details classic = {
        .session_timeout_ms = m->base.session_timeout_ms,
        .supported_protocols =
            ARENA_ARRAY(scratch_of(m), classic.supported_protocols, m->base.protocols_count),
        .supported_protocols_count = m->base.protocols_count,
    };
    for (int32_t i = 0; i < m->base.protocols_count; i++) {
        classic.supported_protocols[i].name = m->base.protocols[i].name;
        classic.supported_protocols[i].metadata = m->base.protocols[i].metadata;
    }
    member_value value = {
        .instance_id = m->base.instance_id,
        .rack_id = m->rack,
        .client_id = m->base.client_id,
        .client_host = m->base.client_host,
        .subscribed_topic_names = m->topics.names,
        .subscribed_topic_names_count = m->topics.count,
        .subscribed_topic_regex = m->regex,
        .rebalance_timeout_ms = m->base.rebalance_timeout_ms,
        .server_assignor = m->assignor,
        .classic_member_metadata = consumer_is_classic(m) ? &classic : NULL,
    };
    put(m->group, RECORD_MEMBER, m->base.id, &value);
    consumer_member_account(m);
}

static void replay_member(struct consumer_member *m, const member_value *value)
{
    if (!value) {
        consumer_free_member(m);
        return;
    }
    roster_set_instance(&m->group->roster, &m->base, value->instance_id);
    text_set(&m->rack, value->rack_id);
    text_set(&m->base.client_id, value->client_id);
    text_set(&m->base.client_host, value->client_host);
    name_set_assign(&m->topics, value->subscribed_topic_names, value->subscribed_topic_names_count);
    text_set(&m->regex,
             value->subscribed_topic_regex.len > 0 ? value->subscribed_topic_regex : SLICE_LIT(""));
    m->base.rebalance_timeout_ms = value->rebalance_timeout_ms;
    text_set(&m->assignor, value->server_assignor);

    const classic_details *classic = value->classic_member_metadata;
    int32_t count = classic ? classic->supported_protocols_count : 0;
    member_protocol *protocols = ARENA_ARRAY(scratch_of(m), protocols, count);
    for (int32_t i = 0; i < count; i++) {
        protocols[i].name = classic->supported_protocols[i].name;
        protocols[i].metadata = classic->supported_protocols[i].metadata;
    }
    member_set_protocols(&m->base, protocols, count);
    m->base.session_timeout_ms = classic ? classic->session_timeout_ms : 0;
}

void consumer_write_target(struct consumer_member *m)
{
    target_value value = {0};
    const struct topic_run *runs =
        partition_set_runs(&m->target, scratch_of(m), &value.topic_partitions_count);
    value.topic_partitions = ARENA_ARRAY(scratch_of(m), value.topic_partitions, value.topic_partitions_count);
    for (int32_t i = 0; i < value.topic_partitions_count; i++) {
        value.topic_partitions[i].topic_id = runs[i].topic;
        value.topic_partitions[i].partitions = runs[i].indexes;
        value.topic_partitions[i].partitions_count = runs[i].count;
    }
    m->has_target = true;
    put(m->group, RECORD_TARGET, m->base.id, &value);
    consumer_member_account(m);
}

static void replay_target(struct consumer_member *m, const target_value *value)
{
    partition_set_free(&m->target);
    m->has_target = value != NULL;
    for (int32_t i = 0; value && i < value->topic_partitions_count; i++)
        partition_set_add_topic(&m->target, value->topic_partitions[i].topic_id,
                                value->topic_partitions[i].partitions,
                                value->topic_partitions[i].partitions_count);
    partition_set_sort(&m->target);
}

static stored_topic *store_set(const struct partition_set *set, struct arena *arena, int32_t *count)
{
    const struct topic_run *runs = partition_set_runs(set, arena, count);
    stored_topic *topics = ARENA_ARRAY(arena, topics, *count);
    for (int32_t i = 0; i < *count; i++)
        topics[i] = (stored_topic){.topic_id = runs[i].topic,
                                   .partitions = runs[i].indexes,
                                   .partitions_count = runs[i].count,
                                   .assignment_epochs = runs[i].epochs,
                                   .assignment_epochs_count = runs[i].count};
    return topics;
}

// Older records have no epoch per partition; the member's stands in.
static struct partition_set load_set(const stored_topic *topics, int32_t count, int32_t member_epoch)
{
    struct partition_set set = {0};
    for (int32_t i = 0; i < count; i++) {
        const stored_topic *t = &topics[i];
        for (int32_t p = 0; p < t->partitions_count; p++) {
            int32_t epoch = p < t->assignment_epochs_count ? t->assignment_epochs[p] : member_epoch;
            partition_set_add(
                &set, (struct assigned_partition){t->topic_id, t->partitions[p], epoch > 0 ? epoch : 0});
        }
    }
    partition_set_sort(&set);
    return set;
}

void consumer_write_assignment(struct consumer_member *m)
{
    const struct member_assignment *a = &m->current;
    assignment_value value = {
        .member_epoch = a->epoch, .previous_member_epoch = a->previous_epoch, .state = (int8_t)a->state};
    value.assigned_partitions = store_set(&a->assigned, scratch_of(m), &value.assigned_partitions_count);
    value.partitions_pending_revocation =
        store_set(&a->revoking, scratch_of(m), &value.partitions_pending_revocation_count);
    put(m->group, RECORD_ASSIGNMENT, m->base.id, &value);
    consumer_member_account(m);
}

static void replay_assignment(struct consumer_member *m, const assignment_value *value)
{
    partition_set_free(&m->current.assigned);
    partition_set_free(&m->current.revoking);
    if (!value)
        return;
    m->current = (struct member_assignment){
        .state = (enum member_state)(uint8_t)value->state,
        .epoch = value->member_epoch,
        .previous_epoch = value->previous_member_epoch,
        .assigned =
            load_set(value->assigned_partitions, value->assigned_partitions_count, value->member_epoch),
        .revoking = load_set(value->partitions_pending_revocation, value->partitions_pending_revocation_count,
                             value->member_epoch),
    };
}

// ---- tombstones, in the order that Kafka's loader requires

void consumer_write_member_tombstones(struct consumer_member *m)
{
    const struct group_kind *kind = m->group->kind;
    put(m->group, kind->assignment_record, m->base.id, NULL);
    put(m->group, kind->target_record, m->base.id, NULL);
    put(m->group, kind->member_record, m->base.id, NULL);
}

void consumer_write_tombstones(struct consumer_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        consumer_write_member_tombstones(consumer_member_at(it));
    }
    put(c, RECORD_TARGET_EPOCH, SLICE_NULL, NULL);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));)
        put(c, RECORD_REGEX, slot->key.slice, NULL);
    put(c, RECORD_PARTITION_METADATA, SLICE_NULL, NULL);
    put(c, RECORD_GROUP_EPOCH, SLICE_NULL, NULL);
}

void consumer_replay(struct group *g, enum group_record type, struct slice name, const void *value)
{
    if (!g->consumer && !value)
        return;
    struct consumer_group *c = g->consumer ? g->consumer : consumer_create(g);
    if (type == RECORD_GROUP_EPOCH)
        replay_epoch(c, value);
    else if (type == RECORD_TARGET_EPOCH)
        replay_target_epoch(c, value);
    else if (type == RECORD_REGEX)
        replay_regex(c, name, value);
    else if (!value && !roster_find(&c->roster, name))
        return;
    else if (type == RECORD_MEMBER)
        replay_member(consumer_find_or_add(c, name), value);
    else if (type == RECORD_TARGET)
        replay_target(consumer_find_or_add(c, name), value);
    else
        replay_assignment(consumer_find_or_add(c, name), value);
}
