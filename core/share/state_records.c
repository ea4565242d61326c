// SPDX-License-Identifier: Apache-2.0
// Writes and replays the records of __share_group_state: snapshots, updates and tombstones.
#include "core/protocol/copied_offset.h"
#include "core/protocol/gen/share_snapshot_key.h"
#include "core/protocol/gen/share_snapshot_value.h"
#include "core/protocol/gen/share_update_key.h"
#include "core/protocol/gen/share_update_value.h"
#include "core/share/state_table.h"

typedef struct kp_share_snapshot_value_state_batch snapshot_batch;
typedef struct kp_share_update_value_state_batch update_batch;

// ---- writing

static void add_record(struct shard *s, const struct journal_record *record)
{
    journal_add(&s->journal, s->wall, record);
    share_table_of(s)->log_records++;
}

static void add_snapshot(struct shard *s, const struct share_entry *e,
                         const struct kp_share_snapshot_value *value)
{
    struct share_key k = share_entry__key(e);
    struct kp_share_snapshot_key key = {
        .group_id = k.group, .topic_id = k.topic_id, .partition = k.partition};
    add_record(s, &(struct journal_record){.key_type = &kp_share_snapshot_key_type,
                                           .value_type = &kp_share_snapshot_value_type,
                                           .key = &key,
                                           .value = value});
}

void share_records__snapshot(struct shard *s, struct share_entry *e)
{
    e->snapshot_epoch = e->snapshot_epoch < INT32_MAX ? e->snapshot_epoch + 1 : 0;
    e->updates = 0;
    snapshot_batch *batches = arena_alloc(&s->scratch, (size_t)e->state.batches_count * sizeof *batches);
    for (int32_t i = 0; i < e->state.batches_count; i++)
        batches[i] = (snapshot_batch)SHARE_BATCH_TO_WIRE(e->state.batches[i]);
    struct kp_share_snapshot_value value = {.snapshot_epoch = e->snapshot_epoch,
                                            .state_epoch = e->state.state_epoch,
                                            .leader_epoch = e->state.leader_epoch,
                                            .start_offset = e->state.start,
                                            .create_timestamp = e->changed,
                                            .write_timestamp = s->wall,
                                            .state_batches = batches,
                                            .state_batches_count = e->state.batches_count,
                                            .delivery_complete_count = e->state.complete};
    if (e->copied_start >= 0)
        kp_tag_add_copied_start(&value.unknown_tags, e->copied_start, &s->scratch);
    add_snapshot(s, e, &value);
}

void share_records__update(struct shard *s, struct share_entry *e, struct share_batches changed)
{
    e->updates++;
    struct share_key k = share_entry__key(e);
    struct kp_share_update_key key = {.group_id = k.group, .topic_id = k.topic_id, .partition = k.partition};
    struct kp_share_update_value value = {
        .snapshot_epoch = e->snapshot_epoch,
        .leader_epoch = e->state.leader_epoch,
        .start_offset = e->state.start,
        .state_batches = arena_alloc(&s->scratch, (size_t)changed.count * sizeof(update_batch)),
        .state_batches_count = changed.count,
        .delivery_complete_count = e->state.complete};
    for (int32_t i = 0; i < changed.count; i++)
        value.state_batches[i] = (update_batch)SHARE_BATCH_TO_WIRE(changed.items[i]);
    add_record(s, &(struct journal_record){.key_type = &kp_share_update_key_type,
                                           .value_type = &kp_share_update_value_type,
                                           .key = &key,
                                           .value = &value});
}

void share_records__delete(struct shard *s, struct share_entry *e)
{
    add_snapshot(s, e, NULL);
    share_table__remove(s, e);
}

// ---- replaying

static void take_batches(struct shard *s, struct share_state *state, const struct share_batch *batches,
                         int32_t count)
{
    struct share_batches sorted = share_batches_sort((struct share_batches){batches, count}, &s->scratch);
    state->batches = sorted.items;
    state->batches_count = sorted.count;
}

static void replay_snapshot(struct shard *s, const struct kp_share_snapshot_key *k,
                            const struct kp_share_snapshot_value *value)
{
    struct share_key key = {k->group_id, k->topic_id, k->partition};
    struct share_entry *e = share_table__find(s, &key);
    if (!value) {
        if (e)
            share_table__remove(s, e);
        return;
    }
    e = e ? e : share_table__add(s, &key);
    struct share_batch *batches =
        arena_alloc(&s->scratch, (size_t)value->state_batches_count * sizeof *batches);
    for (int32_t i = 0; i < value->state_batches_count; i++)
        batches[i] = (struct share_batch)SHARE_BATCH_FROM_WIRE(value->state_batches[i]);
    // Kafka stores leader epoch 0 when it resets a share partition, but goes on fencing older leaders.
    struct share_state state = {.state_epoch = value->state_epoch,
                                .leader_epoch = value->leader_epoch > e->state.leader_epoch
                                                    ? value->leader_epoch
                                                    : e->state.leader_epoch,
                                .start = value->start_offset,
                                .complete = value->delivery_complete_count};
    take_batches(s, &state, batches, value->state_batches_count);
    share_entry__set(s, e, &state);
    e->snapshot_epoch = value->snapshot_epoch;
    e->changed = value->create_timestamp;
    if (!kp_tag_get_copied_start(&value->unknown_tags, &e->copied_start))
        e->copied_start = SHARE_UNSET;
    e->updates = 0;
}

// The log may start between a snapshot and its updates. A newer snapshot then follows.
static void replay_update(struct shard *s, const struct kp_share_update_key *k,
                          const struct kp_share_update_value *value)
{
    struct share_key key = {k->group_id, k->topic_id, k->partition};
    struct share_entry *e = share_table__find(s, &key);
    e = e ? e : share_table__add(s, &key);
    struct share_batch *batches =
        arena_alloc(&s->scratch, (size_t)value->state_batches_count * sizeof *batches);
    for (int32_t i = 0; i < value->state_batches_count; i++)
        batches[i] = (struct share_batch)SHARE_BATCH_FROM_WIRE(value->state_batches[i]);
    struct share_state update = {.leader_epoch = value->leader_epoch,
                                 .start = value->start_offset,
                                 .complete = value->delivery_complete_count};
    take_batches(s, &update, batches, value->state_batches_count);
    struct share_state next = share_entry__updated(s, e, &update);
    share_entry__set(s, e, &next);
    e->snapshot_epoch = value->snapshot_epoch;
    e->updates += e->updates < INT32_MAX;
}

int share_records__replay(struct shard *s, const struct record *record, struct errmsg *msg)
{
    share_table_of(s)->log_records++;
    int type = journal_record_type(record, msg);
    if (type < 0)
        return ERR_CORRUPT;
    bool is_snapshot = type == kp_share_snapshot_key_type.key;
    if (!is_snapshot && type != kp_share_update_key_type.key)
        return 0;
    struct journal_record r = {
        .key_type = is_snapshot ? &kp_share_snapshot_key_type : &kp_share_update_key_type,
        .value_type = is_snapshot ? &kp_share_snapshot_value_type : &kp_share_update_value_type};
    if (!journal_decode(record, &s->scratch, &r, msg))
        return ERR_CORRUPT;
    if (is_snapshot)
        replay_snapshot(s, r.key, r.value);
    else if (r.value)
        replay_update(s, r.key, r.value);
    return 0;
}
