// SPDX-License-Identifier: Apache-2.0
// Writes and replays the records of a share group. Each writer is followed by its reader.
#include "core/group/footprint.h"
#include "core/group/share/share_group.h"
#include "core/protocol/gen/share_group_current_member_assignment_value.h"
#include "core/protocol/gen/share_group_member_metadata_value.h"
#include "core/protocol/gen/share_group_metadata_value.h"
#include "core/protocol/gen/share_group_state_partition_metadata_value.h"
#include "core/protocol/gen/share_group_target_assignment_member_value.h"
#include "core/protocol/gen/share_group_target_assignment_metadata_value.h"
#include "core/protocol/kraft_tags.h"

// In the record of the group's state: the ids of the topics in `appeared`, 16 bytes each. Absent if there are
// none. Kafka and earlier releases skip it.
#define TAG_APPEARED_TOPICS 10000

typedef struct kp_share_group_state_partition_metadata_value state_value;
typedef struct kp_share_group_state_partition_metadata_value_topic_partitions_info stored_topic;
typedef struct kp_share_group_target_assignment_member_value target_value;
typedef struct kp_share_group_current_member_assignment_value assignment_value;

static void put(struct share_group *c, enum group_record type, struct slice member_id, const void *value)
{
    group_write(c->group, (struct record_key){.type = type, .name = member_id}, value, 0);
}

static struct arena *scratch_of(const struct share_group *c)
{
    return &c->group->shard->scratch;
}

// ---- the group

void share_group_write_epoch(struct share_group *c)
{
    struct kp_share_group_metadata_value value = {.epoch = c->epoch, .metadata_hash = c->topics_hash};
    put(c, RECORD_SHARE_EPOCH, SLICE_NULL, &value);
}

static void replay_epoch(struct share_group *c, const struct kp_share_group_metadata_value *value)
{
    if (!value) {
        share_group_free(c);
        return;
    }
    c->epoch = value->epoch;
    c->topics_hash = value->metadata_hash;
}

void share_group_write_target_epoch(struct share_group *c)
{
    struct kp_share_group_target_assignment_metadata_value value = {.assignment_epoch = c->target_epoch,
                                                                    .assignment_timestamp = c->target_time};
    put(c, RECORD_SHARE_TARGET_EPOCH, SLICE_NULL, &value);
}

static void replay_target_epoch(struct share_group *c,
                                const struct kp_share_group_target_assignment_metadata_value *value)
{
    c->target_epoch = value ? value->assignment_epoch : 0;
    c->target_time = value ? value->assignment_timestamp : 0;
}

// Only Kafka reads the names.
static struct slice name_of(const struct share_group *c, struct uuid topic)
{
    const struct image_topic *t = image_topic(c->group->shard->image, topic);
    return t ? topic_name(t) : SLICE_LIT("");
}

static stored_topic *store_set(const struct share_group *c, const struct partition_set *set, int32_t *count)
{
    const struct topic_run *runs = partition_set_runs(set, scratch_of(c), count);
    stored_topic *topics = ARENA_ARRAY(scratch_of(c), topics, *count);
    for (int32_t i = 0; i < *count; i++)
        topics[i] = (stored_topic){.topic_id = runs[i].topic,
                                   .topic_name = name_of(c, runs[i].topic),
                                   .partitions = runs[i].indexes,
                                   .partitions_count = runs[i].count};
    return topics;
}

static void load_set(struct partition_set *set, const stored_topic *topics, int32_t count)
{
    partition_set_free(set);
    for (int32_t i = 0; i < count; i++)
        partition_set_add_topic(set, topics[i].topic_id, topics[i].partitions, topics[i].partitions_count);
    partition_set_sort(set);
}

static void store_appeared(const struct share_group *c, struct kp_unknown_tags *tags)
{
    if (c->appeared.count == 0)
        return;
    struct uuid *ids = ARENA_ARRAY(scratch_of(c), ids, c->appeared.count);
    for (int32_t i = 0; i < c->appeared.count; i++)
        ids[i] = c->appeared.items[i].topic;
    kp_tag_add(tags, TAG_APPEARED_TOPICS, slice_of(ids, (size_t)c->appeared.count * sizeof *ids),
               scratch_of(c));
}

static void load_appeared(struct share_group *c, const struct kp_unknown_tags *tags)
{
    struct slice ids = kp_tag_get(tags, TAG_APPEARED_TOPICS);
    struct assigned_partition p = {0};
    partition_set_free(&c->appeared);
    for (size_t at = 0; at + sizeof p.topic <= ids.len; at += sizeof p.topic) {
        memcpy(&p.topic, ids.data + at, sizeof p.topic);
        partition_set_add(&c->appeared, p);
    }
    partition_set_sort(&c->appeared);
}

void share_group_write_state(struct share_group *c)
{
    state_value value = {.deleting_topics =
                             ARENA_ARRAY(scratch_of(c), value.deleting_topics, c->deleting.count),
                         .deleting_topics_count = c->deleting.count};
    value.initializing_topics = store_set(c, &c->initializing, &value.initializing_topics_count);
    value.initialized_topics = store_set(c, &c->initialized, &value.initialized_topics_count);
    for (int32_t i = 0; i < c->deleting.count; i++) {
        value.deleting_topics[i].topic_id = c->deleting.items[i].topic;
        value.deleting_topics[i].topic_name = name_of(c, c->deleting.items[i].topic);
    }
    store_appeared(c, &value.unknown_tags);
    put(c, RECORD_SHARE_STATE, SLICE_NULL, &value);
    share_state_account(c);
}

static void replay_state(struct share_group *c, const state_value *value)
{
    static const state_value none;
    if (!value)
        value = &none;
    load_set(&c->initializing, value->initializing_topics, value->initializing_topics_count);
    load_set(&c->initialized, value->initialized_topics, value->initialized_topics_count);
    partition_set_free(&c->deleting);
    for (int32_t i = 0; i < value->deleting_topics_count; i++)
        partition_set_add(&c->deleting,
                          (struct assigned_partition){.topic = value->deleting_topics[i].topic_id});
    partition_set_sort(&c->deleting);
    load_appeared(c, &value->unknown_tags);
}

// ---- members

void share_group_write_member(struct share_group_member *m)
{
    struct kp_share_group_member_metadata_value value = {.rack_id = m->rack,
                                                         .client_id = m->base.client_id,
                                                         .client_host = m->base.client_host,
                                                         .subscribed_topic_names = m->topics.names,
                                                         .subscribed_topic_names_count = m->topics.count};
    put(m->group, RECORD_SHARE_MEMBER, m->base.id, &value);
    share_member_account(m);
}

static void replay_member(struct share_group_member *m,
                          const struct kp_share_group_member_metadata_value *value)
{
    if (!value) {
        share_group_free_member(m);
        return;
    }
    text_set(&m->rack, value->rack_id);
    text_set(&m->base.client_id, value->client_id);
    text_set(&m->base.client_host, value->client_host);
    name_set_assign(&m->topics, value->subscribed_topic_names, value->subscribed_topic_names_count);
}

void share_group_write_target(struct share_group_member *m)
{
    target_value value = {0};
    const struct topic_run *runs =
        partition_set_runs(&m->target, scratch_of(m->group), &value.topic_partitions_count);
    value.topic_partitions =
        ARENA_ARRAY(scratch_of(m->group), value.topic_partitions, value.topic_partitions_count);
    for (int32_t i = 0; i < value.topic_partitions_count; i++) {
        value.topic_partitions[i].topic_id = runs[i].topic;
        value.topic_partitions[i].partitions = runs[i].indexes;
        value.topic_partitions[i].partitions_count = runs[i].count;
    }
    m->has_target = true;
    put(m->group, RECORD_SHARE_TARGET, m->base.id, &value);
}

static void replay_target(struct share_group_member *m, const target_value *value)
{
    partition_set_free(&m->target);
    m->has_target = value != NULL;
    for (int32_t i = 0; value && i < value->topic_partitions_count; i++)
        partition_set_add_topic(&m->target, value->topic_partitions[i].topic_id,
                                value->topic_partitions[i].partitions,
                                value->topic_partitions[i].partitions_count);
    partition_set_sort(&m->target);
}

void share_group_write_assignment(struct share_group_member *m)
{
    assignment_value value = {
        .member_epoch = m->epoch, .previous_member_epoch = m->previous_epoch, .state = MEMBER_STABLE};
    const struct topic_run *runs =
        partition_set_runs(&m->assigned, scratch_of(m->group), &value.assigned_partitions_count);
    value.assigned_partitions =
        ARENA_ARRAY(scratch_of(m->group), value.assigned_partitions, value.assigned_partitions_count);
    for (int32_t i = 0; i < value.assigned_partitions_count; i++) {
        value.assigned_partitions[i].topic_id = runs[i].topic;
        value.assigned_partitions[i].partitions = runs[i].indexes;
        value.assigned_partitions[i].partitions_count = runs[i].count;
    }
    put(m->group, RECORD_SHARE_ASSIGNMENT, m->base.id, &value);
}

static void replay_assignment(struct share_group_member *m, const assignment_value *value)
{
    partition_set_free(&m->assigned);
    if (!value)
        return;
    m->epoch = value->member_epoch;
    m->previous_epoch = value->previous_member_epoch;
    for (int32_t i = 0; i < value->assigned_partitions_count; i++)
        partition_set_add_topic(&m->assigned, value->assigned_partitions[i].topic_id,
                                value->assigned_partitions[i].partitions,
                                value->assigned_partitions[i].partitions_count);
    partition_set_sort(&m->assigned);
}

// ---- tombstones, in the order that Kafka's loader requires

void share_group_write_member_tombstones(struct share_group_member *m)
{
    put(m->group, RECORD_SHARE_ASSIGNMENT, m->base.id, NULL);
    put(m->group, RECORD_SHARE_TARGET, m->base.id, NULL);
    put(m->group, RECORD_SHARE_MEMBER, m->base.id, NULL);
}

void share_group_write_tombstones(struct share_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        share_group_write_member_tombstones(share_group_member_at(it));
    }
    put(c, RECORD_SHARE_TARGET_EPOCH, SLICE_NULL, NULL);
    put(c, RECORD_SHARE_STATE, SLICE_NULL, NULL);
    put(c, RECORD_SHARE_EPOCH, SLICE_NULL, NULL);
}

void share_group_replay(struct group *g, enum group_record type, struct slice member_id, const void *value)
{
    if (!g->share && !value)
        return;
    struct share_group *c = g->share ? g->share : share_group_create(g);
    if (type == RECORD_SHARE_EPOCH)
        replay_epoch(c, value);
    else if (type == RECORD_SHARE_TARGET_EPOCH)
        replay_target_epoch(c, value);
    else if (type == RECORD_SHARE_STATE)
        replay_state(c, value);
    else if (!value && !share_group_find_member(c, member_id))
        return;
    else if (type == RECORD_SHARE_MEMBER)
        replay_member(share_group_find_or_add_member(c, member_id), value);
    else if (type == RECORD_SHARE_TARGET)
        replay_target(share_group_find_or_add_member(c, member_id), value);
    else
        replay_assignment(share_group_find_or_add_member(c, member_id), value);
}
