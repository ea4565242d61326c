// SPDX-License-Identifier: Apache-2.0
// Groups' positions as details of an event (history.h), and what coordinators report about them.
//
// A *position* is the offset from which a group has yet to work in a partition: the start offset of a share
// group, and the committed offset of any other. A *shard* is a partition of __consumer_offsets. The event of
// a topic has these details:
//
//   group SHARD N         the positions of that shard's groups, in texts numbered from 0. Those of its share
//                         groups are under the negative SHARD of positions_of_share_groups
//   group share           the event keeps the positions of share groups too; the time of what it records
//   group after           the event whose undo was still filling the topic, if both keep those
//   group SHARD pending   that shard's positions follow once its open transactions have ended
//   group SHARD restored  the id of the new topic, once the shard has stored them for it
//   group lost            some positions found no room, or could not be read
//
// The event of a group has its former offsets as those of shard 0, without the group's id.
#ifndef KRAFT_CONTROLLER_POSITIONS_H
#define KRAFT_CONTROLLER_POSITIONS_H

#include "core/controller/undo/history.h"

#define POSITIONS_REPORT_BYTES_MAX (1U << 20) // of the texts in one report: about 60,000 positions
#define POSITION_GROUP_BYTES_MAX 4096         // a group with a longer id is not kept
#define POSITION_METADATA_BYTES_MAX 16384     // nor is longer metadata

// A coordinator's reports all have the type EVENT_OFFSETS_CHANGED. The key of the first detail says what it
// reports, and any further details are texts of positions.
#define REPORT_CHANGE "change"         // offsets_change_format(), for a new event
#define REPORT_UNDONE "undone"         // ATTEMPT [REFUSAL], of a group's event
#define REPORT_POSITIONS "positions"   // SHARD [lost], for a topic's event
#define REPORT_PENDING "pending"       // SHARD, whose REPORT_POSITIONS waits for a transaction
#define REPORT_RESTORED "restored"     // SHARD NEW-TOPIC-ID
#define REPORT_ABSENT "absent"         // every value is a name; it fails if there is such a topic
#define REPORT_SHARE_POSITIONS "share" // like REPORT_POSITIONS, for the shard's share groups
#define REFUSAL_MEMBERS "members"
#define REFUSAL_SHARE_GROUP "share"

struct position {
    struct slice group;
    struct uuid topic;
    partition_id partition;
    bool exists; // the group had an offset, which the rest describes
    leader_epoch epoch;
    log_offset offset;
    struct slice metadata;
};

// Zero it and set `arena`.
struct positions {
    struct arena *arena;
    struct position *items;
    int32_t count, cap;
};

void positions_add(struct positions *list, struct position p); // borrows its strings
// Texts that each fit in a detail, as many as `bytes_max` allows. False: some positions are left out.
bool positions_encode(const struct positions *list, size_t bytes_max, struct slice **texts, int32_t *count);
bool positions_decode(struct positions *list, struct slice text); // false: it is malformed

// ---- stored positions

// Appends the records that add texts to those of a shard.
void positions_store(struct record_list *records, const struct image *image, log_offset id,
                     partition_id shard, const struct slice *texts, int32_t count);
// One text of a shard; null beyond the last.
struct slice positions_text(const struct image *image, log_offset id, partition_id shard, int32_t number);
void positions_set_text(struct record_list *records, log_offset id, partition_id shard, int32_t number,
                        struct slice text);
size_t positions_bytes_of_type(const struct image *image, enum event_type type);
bool positions_are_stored(const struct image *image, log_offset id, partition_id shard);
void positions_read(struct positions *list, const struct image *image, log_offset id, partition_id shard);
bool positions_have_group(const struct image *image, log_offset id, partition_id shard, struct slice group,
                          struct arena *arena);
size_t positions_stored_bytes(const struct image *image, log_offset id);
void positions_mark_lost(struct record_list *records, log_offset id);
bool positions_are_lost(const struct image *image, log_offset id); // some are

void positions_mark_pending(struct record_list *records, log_offset id, partition_id shard);
// Whether the shard has said that it waits for a transaction, and its positions have yet to follow.
bool positions_are_pending(const struct image *image, log_offset id, partition_id shard);
// Whether that holds for any shard that has a leader.
bool positions_await_transaction(const struct image *image, log_offset id);

// ---- share groups

// The `shard` of the functions above for its share groups. Releases before 0.7.0, which would take their
// positions for committed offsets, never read it.
static inline partition_id positions_of_share_groups(partition_id shard)
{
    return -1 - shard;
}

// For a new event of a topic: appends up to two records if the cluster has share groups and can keep their
// positions.
void positions_include_share_groups(struct record_list *records, const struct image *image,
                                    const struct event *e, time_ms began);
bool positions_have_share_groups(const struct image *image, log_offset id);
// Whether the cluster has share groups that the event has left out.
bool positions_lack_share_groups(const struct image *image, log_offset id);
// Whether the event would still take the positions of this shard's share groups.
bool positions_await_share_groups(const struct image *image, const struct event *e, partition_id shard);

// The event whose undo, which has not ended, has created this topic.
bool positions_find_undo(const struct image *image, struct uuid topic, struct event *out);
// A topic can be deleted or trimmed before the share groups have got their positions in it from an undo.
// Their positions are then still those of that undo's event, which this finds.
bool positions_find_earlier(const struct image *image, log_offset id, struct event *out);
// Whether it is the topic of this event, or of an earlier one in that sense.
bool positions_may_be_in(const struct image *image, const struct event *e, struct uuid topic);

// For how long after the beginning of a removal the leaders leave the stored start offsets as they were, if
// the event still lacks them. Acknowledgements wait meanwhile.
#define POSITIONS_HOLD_MS 10000
time_ms positions_held_since(const struct image *image, log_offset id);
// A clock that is set back must not prolong the wait.
static inline bool positions_are_held(time_ms since, time_ms now)
{
    return since > now - POSITIONS_HOLD_MS && since < now + POSITIONS_HOLD_MS;
}

// ---- the undo of a topic's event

void positions_mark_restored(struct record_list *records, log_offset id, partition_id shard,
                             struct uuid topic);
bool positions_are_restored_by(const struct image *image, log_offset id, partition_id shard);
// Whether every shard has stored its positions for the new topic, or that topic is gone again.
bool positions_are_restored(const struct image *image, const struct event *e);
// The name of a partition without a leader for which all the remaining shards wait; NULL none.
const char *positions_leaderless_partition(const struct image *image, const struct event *e,
                                           struct arena *arena);

// ---- the event of a group

#define DETAIL_ATTEMPT "attempt" // the metadata offset of the latest undo
#define DETAIL_TOPIC "topic "    // followed by the id of a deleted topic: that of the one in its place

enum offsets_change_kind {
    CHANGE_RESET,
    CHANGE_OFFSETS_DELETED,
    CHANGE_GROUP_DELETED,
    CHANGE_EXPIRED,  // although the records may still be stored
    CHANGE_OUTLIVED, // they expired after their records, so an undo gains nothing
    CHANGE_SEVERAL   // also any kind of a later release
};
#define DETAIL_CHANGE SLICE_LIT("change") // struct offsets_change

struct offsets_change {
    enum offsets_change_kind kind;
    int64_t series;        // not negative; the same for changes that may share an event
    bool short_lived;      // the group is; its event is the first to make room
    int64_t forward, back; // by how many offsets a reset has moved it; 0 if that is not known
};
struct slice offsets_change_format(struct offsets_change change, struct arena *arena);
bool offsets_change_parse(struct slice text, struct offsets_change *out);
bool offsets_change_is_routine(const struct image *image, const struct event *e); // false for other types

// The shard of a group; -1 without __consumer_offsets.
partition_id positions_shard_of(const struct image *image, struct slice group);
broker_id positions_coordinator_of(const struct image *image, struct slice group); // LEADER_NONE none
// Identifies the undo that is under way; -1 none.
log_offset offsets_undo_attempt(const struct image *image, const struct event *e);
// Where that undo puts the offsets of a topic: there, or where an undo has brought it back. NULL: nowhere.
const struct image_topic *offsets_undo_topic(const struct image *image, log_offset id, struct uuid topic);

#endif
