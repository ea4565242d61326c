// SPDX-License-Identifier: Apache-2.0
// The share partitions of one shard of the share coordinator. Private to core/share.
//
// Invariant: replaying the log from its start gives this table. The log is not compacted, because updates
// share a key. Instead the shard takes a new snapshot of every entry from time to time and then drops all
// that is older.
#ifndef KRAFT_SHARE_STATE_TABLE_H
#define KRAFT_SHARE_STATE_TABLE_H

#include "core/base/hmap.h"
#include "core/share/state_merge.h"
#include "core/share/state_shard.h"

struct share_entry {
    struct list_node link;    // in the table's `order`
    struct share_state state; // owns its batches
    int32_t snapshot_epoch;   // of the last snapshot
    int32_t updates;          // records since then
    time_ms changed;          // when a change last caused a snapshot
    // The start that its last initialization asked for. It is not stored, so it is SHARE_UNSET after a load.
    log_offset initial_start;
    log_offset copied_start; // the start that the discard of a drill goes back to; SHARE_UNSET: none
    uint32_t name_bytes;
    uint8_t name[]; // topic id, partition, group
};

struct share_table {
    struct shard shard;
    struct hmap entries;          // name -> struct share_entry
    struct list order;            // of the entries; only a pass reorders it
    int64_t log_records;          // that a load would replay
    int64_t updates_per_snapshot; // share.coordinator.snapshot.update.records.per.snapshot
    int64_t prune_interval_ms;    // share.coordinator.state.topic.prune.interval.ms
    size_t awaited;               // entries of deleted topics that the last pass has left for the history
    struct shard_timer prune;     // runs while the log has enough to drop
    struct {
        struct shard_timer timer; // runs during the pass
        size_t left;              // entries to visit, from the front of `order`
        uint64_t horizon;         // it replaces the log up to this journal position; 0: it takes no snapshots
    } pass;                       // over all entries, a slice at a time
};

static inline struct share_table *share_table_of(struct shard *s)
{
    return LIST_ENTRY(s, struct share_table, shard);
}

static inline struct share_batches share_state_batches(const struct share_state *state)
{
    return (struct share_batches){state->batches, state->batches_count};
}

// state_table.c
struct share_entry *share_table__find(struct shard *s, const struct share_key *key);
struct share_entry *share_table__add(struct shard *s, const struct share_key *key);
void share_table__remove(struct shard *s, struct share_entry *e);
struct share_key share_entry__key(const struct share_entry *e);
int64_t share_entry__bytes(size_t group_bytes, int32_t batches_count);
// Copies `state`, whose batches are sorted.
void share_entry__set(struct shard *s, struct share_entry *e, const struct share_state *state);
// What an update record with sorted batches makes of the entry's state. The batches are in the scratch arena.
struct share_state share_entry__updated(struct shard *s, const struct share_entry *e,
                                        const struct share_state *update);

// state_records.c: each writes a record about what the entry holds now.
void share_records__snapshot(struct shard *s, struct share_entry *e);
void share_records__update(struct shard *s, struct share_entry *e, struct share_batches changed);
void share_records__delete(struct shard *s, struct share_entry *e); // and removes the entry
int share_records__replay(struct shard *s, const struct record *record, struct errmsg *msg);

// state_upkeep.c
void share_upkeep__activate(struct shard *s);
void share_upkeep__image_changed(struct shard *s, const struct image_delta *delta);
void share_upkeep__schedule(struct shard *s); // after a step that may have written

#endif
