// SPDX-License-Identifier: Apache-2.0
// The groups of one shard. Private to core/group.
#ifndef KRAFT_GROUP_STATE_H
#define KRAFT_GROUP_STATE_H

#include "core/base/hmap.h"
#include "core/group/group.h"
#include "core/group/names.h"
#include "core/group/new_partitions.h"
#include "core/group/rebalances.h"
#include "core/group/undo/offset_history.h"
#include "core/group/settings.h"
#include "core/metadata/image.h"

// A zeroed array for `pointer`, in an arena.
#define ARENA_ARRAY(arena, pointer, count) arena_zalloc((arena), (size_t)(count) * sizeof *(pointer))

struct group_shard {
    struct shard shard;             // inputs and outputs
    struct group_settings settings; // as of the current image
    struct hmap groups;             // group id -> struct group
    struct hmap pending;            // producer id -> struct list of its struct pending_offsets
    struct offset_history history;  // what it keeps or puts back for an undo
    uint64_t offsets_stored;        // counts offset records, to order them
    struct shard_timer expiry;      // the next check of offset retention
    log_offset topics_version;      // image offset at which topics or partition counts last changed
    uint64_t deletion_position;     // journal position of the last deletion of a group
    log_offset
        downgrade_offset; // while loading: the offset after the last consumer group's tombstone; 0 none
    struct rebalance_causes rebalance_causes;
    struct recent_topics recent_topics;
};

// At most one of `classic`, `consumer`, `streams` and `share` is set. With none, the group only stores
// offsets and is shown as an empty classic group. A share group has no offsets here.
struct group {
    struct shard *shard;             // its owner
    struct slice id;                 // owned
    struct classic_group *classic;   // membership under the classic protocol
    struct consumer_group *consumer; // membership under the consumer protocol
    struct streams_group *streams;   // membership of a streams group
    struct share_group *share;       // membership of a share group
    struct hmap offsets;             // topic name -> struct topic_offsets
    struct list pending;             // struct pending_offsets, one per open transaction
    int32_t pending_count;           // of them
    uint64_t offsets_position;       // journal position of the last change of offsets
    struct leftover leftover;        // its first use is stored with the offsets
    time_ms last_stored_at;          // of the newest offset, committed or pending; 0 none
    int64_t bytes;                   // charged to the shard; see footprint.h
    time_ms changed_at;              // last change of state or epoch; -1 unknown
    time_ms consumed_at;             // last commit that is not known to be a tool's reset; 0 none
    uint64_t first_topic_seen;       // ordinal from which on it had members when topics were created
    struct rebalances rebalances;
};

static inline struct group_shard *group_shard_of(struct shard *s)
{
    return LIST_ENTRY(s, struct group_shard, shard);
}

static inline const struct group_settings *group_settings_of(const struct group *g)
{
    return &group_shard_of(g->shard)->settings;
}

static inline struct consumer_settings group_consumer_settings(const struct group *g)
{
    return group_settings_for(group_settings_of(g), g->shard->image, g->id);
}

struct group *group_find(struct shard *s, struct slice id);
struct group *group_find_or_add(struct shard *s, struct slice id);
void group_free(struct group *g);
// Refuses with GROUP_ID_NOT_FOUND and the message "Group ID PROBLEM."
int16_t group_not_found(struct shard_call *call, struct slice id, const char *problem);
const char *group_state_name(struct group *g);
const char *group_type_name(const struct group *g);
struct consumer_group *group_reconciled(const struct group *g); // its consumer or streams group, or NULL
bool group_is_empty(const struct group *g);                     // has no members
// Writes the tombstones of the group's membership and frees it. The offsets stay.
void group_delete_membership(struct group *g);
// Deletes the group with its offsets.
void group_erase(struct group *g);
// Adds the subscribed topic names to `names` as keys, valid for this step. False: the subscriptions are
// opaque.
bool group_subscribed_topics(struct group *g, struct hmap *names);

// Record types: the first int16 of a key in __consumer_offsets.
enum group_record {
    RECORD_LEGACY_OFFSET = 0,
    RECORD_OFFSET = 1,
    RECORD_CLASSIC_GROUP = 2,
    RECORD_GROUP_EPOCH = 3,
    RECORD_PARTITION_METADATA = 4, // obsolete; only its tombstone is written
    RECORD_MEMBER = 5,
    RECORD_TARGET_EPOCH = 6,
    RECORD_TARGET = 7,
    RECORD_ASSIGNMENT = 8,
    RECORD_SHARE_MEMBER = 10,
    RECORD_SHARE_EPOCH = 11,
    RECORD_SHARE_TARGET_EPOCH = 12,
    RECORD_SHARE_TARGET = 13,
    RECORD_SHARE_ASSIGNMENT = 14,
    RECORD_SHARE_STATE = 15, // which partitions have state in the share coordinator
    RECORD_REGEX = 16,
    RECORD_STREAMS_EPOCH = 17,
    RECORD_STREAMS_MEMBER = 19,
    RECORD_STREAMS_TARGET_EPOCH = 20,
    RECORD_STREAMS_TARGET = 21,
    RECORD_STREAMS_ASSIGNMENT = 22,
    RECORD_STREAMS_TOPOLOGY = 23,
};

// The parts of a record's key after the group id.
struct record_key {
    enum group_record type;
    struct slice name;      // topic, member id or regular expression, if the type has one
    partition_id partition; // of an offset
};

// Adds a record to the journal. `value` is the type's kp_*_value struct, or NULL for a tombstone.
void group_write(struct group *g, struct record_key key, const void *value, int16_t version);
int group_replay(struct shard *s, const struct record *record, struct errmsg *msg);
int group_replay_pending(struct shard *s, int64_t producer_id, const struct record *record,
                         struct errmsg *msg);

#endif
