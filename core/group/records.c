// SPDX-License-Identifier: Apache-2.0
// The records of __consumer_offsets: their keys, and the dispatch of stored records while loading.
//
// Compaction keeps only the last record of each key, so replay accepts them in any order: a value creates
// whatever it belongs to, and a tombstone for something unknown does nothing.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/offsets.h"
#include "core/group/share/share_group.h"
#include "core/group/streams/streams.h"
#include "core/protocol/gen/consumer_group_current_member_assignment_key.h"
#include "core/protocol/gen/consumer_group_member_metadata_key.h"
#include "core/protocol/gen/consumer_group_metadata_key.h"
#include "core/protocol/gen/consumer_group_partition_metadata_key.h"
#include "core/protocol/gen/consumer_group_regular_expression_key.h"
#include "core/protocol/gen/consumer_group_target_assignment_member_key.h"
#include "core/protocol/gen/consumer_group_target_assignment_metadata_key.h"
#include "core/protocol/gen/group_metadata_key.h"
#include "core/protocol/gen/legacy_offset_commit_key.h"
#include "core/protocol/gen/offset_commit_key.h"
#include "core/protocol/gen/share_group_current_member_assignment_key.h"
#include "core/protocol/gen/share_group_current_member_assignment_value.h"
#include "core/protocol/gen/share_group_member_metadata_key.h"
#include "core/protocol/gen/share_group_member_metadata_value.h"
#include "core/protocol/gen/share_group_metadata_key.h"
#include "core/protocol/gen/share_group_metadata_value.h"
#include "core/protocol/gen/share_group_state_partition_metadata_key.h"
#include "core/protocol/gen/share_group_state_partition_metadata_value.h"
#include "core/protocol/gen/share_group_target_assignment_member_key.h"
#include "core/protocol/gen/share_group_target_assignment_member_value.h"
#include "core/protocol/gen/share_group_target_assignment_metadata_key.h"
#include "core/protocol/gen/share_group_target_assignment_metadata_value.h"
#include "core/protocol/gen/streams_group_current_member_assignment_key.h"
#include "core/protocol/gen/streams_group_current_member_assignment_value.h"
#include "core/protocol/gen/streams_group_member_metadata_key.h"
#include "core/protocol/gen/streams_group_member_metadata_value.h"
#include "core/protocol/gen/streams_group_metadata_key.h"
#include "core/protocol/gen/streams_group_metadata_value.h"
#include "core/protocol/gen/streams_group_target_assignment_member_key.h"
#include "core/protocol/gen/streams_group_target_assignment_member_value.h"
#include "core/protocol/gen/streams_group_target_assignment_metadata_key.h"
#include "core/protocol/gen/streams_group_target_assignment_metadata_value.h"
#include "core/protocol/gen/streams_group_topology_key.h"
#include "core/protocol/gen/streams_group_topology_value.h"

// Keys have three shapes: (group), (group, name) and (group, topic, partition). Types of one shape share a
// layout.
union key_message {
    struct kp_group_metadata_key group;
    struct kp_consumer_group_member_metadata_key named;
    struct kp_offset_commit_key offset;
};

enum key_shape { KEY_GROUP, KEY_NAMED, KEY_OFFSET };

static const struct record_format {
    enum key_shape shape;
    const struct kp_message_type *key, *value;
} formats[] = {
    [RECORD_LEGACY_OFFSET] = {KEY_OFFSET, &kp_legacy_offset_commit_key_type, &kp_offset_commit_value_type},
    [RECORD_OFFSET] = {KEY_OFFSET, &kp_offset_commit_key_type, &kp_offset_commit_value_type},
    [RECORD_CLASSIC_GROUP] = {KEY_GROUP, &kp_group_metadata_key_type, &kp_group_metadata_value_type},
    [RECORD_GROUP_EPOCH] = {KEY_GROUP, &kp_consumer_group_metadata_key_type,
                            &kp_consumer_group_metadata_value_type},
    [RECORD_PARTITION_METADATA] = {KEY_GROUP, &kp_consumer_group_partition_metadata_key_type, NULL},
    [RECORD_MEMBER] = {KEY_NAMED, &kp_consumer_group_member_metadata_key_type,
                       &kp_consumer_group_member_metadata_value_type},
    [RECORD_TARGET_EPOCH] = {KEY_GROUP, &kp_consumer_group_target_assignment_metadata_key_type,
                             &kp_consumer_group_target_assignment_metadata_value_type},
    [RECORD_TARGET] = {KEY_NAMED, &kp_consumer_group_target_assignment_member_key_type,
                       &kp_consumer_group_target_assignment_member_value_type},
    [RECORD_ASSIGNMENT] = {KEY_NAMED, &kp_consumer_group_current_member_assignment_key_type,
                           &kp_consumer_group_current_member_assignment_value_type},
    [RECORD_SHARE_MEMBER] = {KEY_NAMED, &kp_share_group_member_metadata_key_type,
                             &kp_share_group_member_metadata_value_type},
    [RECORD_SHARE_EPOCH] = {KEY_GROUP, &kp_share_group_metadata_key_type,
                            &kp_share_group_metadata_value_type},
    [RECORD_SHARE_TARGET_EPOCH] = {KEY_GROUP, &kp_share_group_target_assignment_metadata_key_type,
                                   &kp_share_group_target_assignment_metadata_value_type},
    [RECORD_SHARE_TARGET] = {KEY_NAMED, &kp_share_group_target_assignment_member_key_type,
                             &kp_share_group_target_assignment_member_value_type},
    [RECORD_SHARE_ASSIGNMENT] = {KEY_NAMED, &kp_share_group_current_member_assignment_key_type,
                                 &kp_share_group_current_member_assignment_value_type},
    [RECORD_SHARE_STATE] = {KEY_GROUP, &kp_share_group_state_partition_metadata_key_type,
                            &kp_share_group_state_partition_metadata_value_type},
    [RECORD_REGEX] = {KEY_NAMED, &kp_consumer_group_regular_expression_key_type,
                      &kp_consumer_group_regular_expression_value_type},
    [RECORD_STREAMS_EPOCH] = {KEY_GROUP, &kp_streams_group_metadata_key_type,
                              &kp_streams_group_metadata_value_type},
    [RECORD_STREAMS_MEMBER] = {KEY_NAMED, &kp_streams_group_member_metadata_key_type,
                               &kp_streams_group_member_metadata_value_type},
    [RECORD_STREAMS_TARGET_EPOCH] = {KEY_GROUP, &kp_streams_group_target_assignment_metadata_key_type,
                                     &kp_streams_group_target_assignment_metadata_value_type},
    [RECORD_STREAMS_TARGET] = {KEY_NAMED, &kp_streams_group_target_assignment_member_key_type,
                               &kp_streams_group_target_assignment_member_value_type},
    [RECORD_STREAMS_ASSIGNMENT] = {KEY_NAMED, &kp_streams_group_current_member_assignment_key_type,
                                   &kp_streams_group_current_member_assignment_value_type},
    [RECORD_STREAMS_TOPOLOGY] = {KEY_GROUP, &kp_streams_group_topology_key_type,
                                 &kp_streams_group_topology_value_type},
};

void group_write(struct group *g, struct record_key key, const void *value, int16_t version)
{
    const struct record_format *format = &formats[key.type];
    union key_message k;
    if (format->shape == KEY_OFFSET)
        k.offset =
            (struct kp_offset_commit_key){.group = g->id, .topic = key.name, .partition = key.partition};
    else if (format->shape == KEY_NAMED)
        k.named = (struct kp_consumer_group_member_metadata_key){.group_id = g->id, .member_id = key.name};
    else
        k.group = (struct kp_group_metadata_key){.group = g->id};
    leftover_changed(g->shard, &g->leftover);
    journal_add(&g->shard->journal, g->shard->wall,
                &(struct journal_record){format->key, format->value, &k, value, version});
}

// Recovers what the values do not store: when a consumer group last changed, and that a classic record came
// from a downgrade.
static void note_context(struct group *g, enum group_record type, const struct record *record)
{
    struct group_shard *gs = group_shard_of(g->shard);
    if (type == RECORD_GROUP_EPOCH && slice_is_null(record->value))
        gs->downgrade_offset = record->offset + 1;
    else if (type == RECORD_GROUP_EPOCH || (type == RECORD_STREAMS_EPOCH && g->streams))
        g->changed_at = record->timestamp;
    else if (type == RECORD_CLASSIC_GROUP && g->classic)
        g->classic->downgraded = record->offset > 0 && record->offset == gs->downgrade_offset;
}

int group_replay_pending(struct shard *s, int64_t producer_id, const struct record *record,
                         struct errmsg *msg)
{
    int type = journal_record_type(record, msg);
    if (type < 0)
        return ERR_CORRUPT;
    if ((size_t)type >= sizeof formats / sizeof *formats || !formats[type].value)
        return 0; // obsolete and future types
    const struct record_format *format = &formats[type];
    struct journal_record decoded = {.key_type = format->key, .value_type = format->value};
    if (!journal_decode(record, &s->scratch, &decoded, msg))
        return ERR_CORRUPT;
    const union key_message *k = decoded.key;
    const void *value = decoded.value;
    struct slice name = format->shape == KEY_NAMED ? k->named.member_id : SLICE_NULL;
    struct group *g = group_find_or_add(s, k->group.group);
    if (format->shape == KEY_OFFSET && value && producer_id >= 0)
        offsets_replay_pending(g, producer_id, k->offset.topic, k->offset.partition, value);
    else if (format->shape == KEY_OFFSET)
        offsets_replay(g, k->offset.topic, k->offset.partition, value);
    else if (type == RECORD_CLASSIC_GROUP)
        classic_replay(g, value);
    else if (type >= RECORD_SHARE_MEMBER && type <= RECORD_SHARE_STATE)
        share_group_replay(g, (enum group_record)type, name, value);
    else if (type >= RECORD_STREAMS_EPOCH)
        streams_replay(g, (enum group_record)type, name, value);
    else
        consumer_replay(g, (enum group_record)type, name, value);
    note_context(g, (enum group_record)type, record);
    leftover_changed(s, &g->leftover);
    if (!g->classic && !group_reconciled(g) && !g->share && !offsets_exist(g))
        group_free(g);
    return 0;
}

int group_replay(struct shard *s, const struct record *record, struct errmsg *msg)
{
    return group_replay_pending(s, -1, record, msg);
}
