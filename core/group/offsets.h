// SPDX-License-Identifier: Apache-2.0
// A group's committed offsets: storage and deletion. Private to core/group.
#ifndef KRAFT_GROUP_OFFSETS_H
#define KRAFT_GROUP_OFFSETS_H

#include "core/base/progress.h"
#include "core/group/commit_interval.h"
#include "core/group/state.h"
#include "core/protocol/copied_offset.h"
#include "core/protocol/gen/offset_commit_value.h"

struct committed_offset {
    partition_id partition;
    leader_epoch epoch;    // of the last consumed record; -1 unknown
    log_offset offset;     // next record to consume
    time_ms committed_at;  // wall clock
    time_ms expires_at;    // set by old clients that choose their own retention; else -1
    struct uuid topic_id;  // zero in old records
    struct slice metadata; // owned; the client's note
    uint64_t order;        // of its record in the log
    struct offset_origin origin;
    struct slice before_drill;       // owned; empty unless it was committed in a drill (drill_offsets.h)
    struct progress read;            // by the commits of consumers; in memory only
    struct commit_interval interval; // the same, but a new coordinator learns it from the log
};

struct topic_offsets {
    struct group *group;            // its owner
    struct slice name;              // owned
    struct committed_offset *items; // sorted by partition; at least one
    int32_t count, cap;
    int32_t known_partitions; // those from here on are new to the group (new_partitions.h); 0 unknown
};

// The offsets that one open transaction has sent for one group.
struct pending_offsets {
    struct list_node of_group, of_producer;
    struct group *group;
    int64_t producer_id;
    struct hmap topics; // topic name -> struct topic_offsets
};

const struct committed_offset *offsets_find(const struct topic_offsets *t,
                                            partition_id partition); // `t` may be NULL
// The committed offsets in a topic, as clients see them; NULL: none.
const struct topic_offsets *offsets_of(const struct group *g, struct slice topic);
// Sets an offset, or removes it if `value` is NULL. offsets_write also adds the record to the journal.
void offsets_replay(struct group *g, struct slice topic, partition_id partition,
                    const struct kp_offset_commit_value *value);
void offsets_write(struct group *g, struct slice topic, partition_id partition,
                   const struct kp_offset_commit_value *value);
// Only a young group marks its offsets, so one whose offsets lack the mark is never forgotten early.
struct kp_unknown_tags offsets_first_use_tags(const struct group *g, uint64_t user, struct arena *arena);
// offsets_write for a consumer, whose step from the previous offset counts as reading.
void offsets_advance(struct group *g, struct slice topic, partition_id partition,
                     const struct kp_offset_commit_value *value);
int64_t offsets_read_per_hour(const struct committed_offset *o, time_ms now); // -1: unknown
void offsets_free(struct group *g);
bool offsets_exist(const struct group *g); // committed or pending
// When a consumer that assigns partitions itself last committed; 0 if members have had the group since.
time_ms offsets_outside_commit_time(const struct group *g);

// Offsets of a transaction are pending until its marker. As in compaction, the later record wins then,
// whichever transaction ends first, and a tombstone also removes pending offsets.
void offsets_replay_pending(struct group *g, int64_t producer_id, struct slice topic, partition_id partition,
                            const struct kp_offset_commit_value *value);
void offsets_write_pending(struct group *g, int64_t producer_id, struct slice topic, partition_id partition,
                           const struct kp_offset_commit_value *value);
bool offsets_are_pending(const struct group *g, struct slice topic, partition_id partition);
void offsets_end_transaction(struct shard *s, int64_t producer_id, bool commit);

void offsets_delete_all(struct group *g);
void offsets_delete_topic(struct group *g, struct slice topic);
// Orphans are the offsets of topics that no longer exist. Awaited ones (offset_history.h) are not deleted.
void offsets_delete_orphans(struct group *g);
bool offsets_are_orphans(const struct group *g, struct slice topic); // committed or pending ones

#endif
