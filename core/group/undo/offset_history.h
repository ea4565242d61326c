// SPDX-License-Identifier: Apache-2.0
// A shard's part in the history: the offsets that it hands in, and those that it puts back. Private to
// core/group. docs/internals/history.md has the protocol.
#ifndef KRAFT_GROUP_UNDO_OFFSET_HISTORY_H
#define KRAFT_GROUP_UNDO_OFFSET_HISTORY_H

#include "core/base/hmap.h"
#include "core/base/logline.h"
#include "core/controller/undo/positions.h"
#include "core/group/undo/history_report.h"

struct committed_offset;
struct group;
struct share_group;
struct share_group_action;

#define RECENT_CHANGES 16

// A change that the shard has reported.
struct recent_change {
    uint64_t digest; // of its series and partitions
    int64_t until;   // the shard's time up to which a repetition is not reported
};

struct offset_history {
    struct list reports;      // struct history_report, in the order in which they are sent
    size_t reports_bytes;     // their memory
    bool sending;             // one more is the driver's
    uint32_t failures;        // of reports in a row
    struct shard_timer retry; // after one

    struct recent_change recent[RECENT_CHANGES]; // by digest
    struct log_limit warnings;                   // about changes without an event
    struct log_limit brief_expiries;             // reports of short-lived groups that have expired

    struct hmap undos;       // event id -> struct group_undo
    struct hmap topics;      // event id -> struct topic_event
    struct hmap awaited;     // id of a deleted topic whose offsets stay for now -> its struct topic_event
    int32_t undecided;       // of `topics`, those whose positions wait for a transaction
    struct shard_timer wait; // limits how long commits are deferred for those

    struct hmap share_events;        // event id -> struct share_event
    struct shard_timer share_review; // runs while there are any
};

// ---- offset_history.c

void offset_history_init(struct offset_history *h);
void offset_history_fini(struct offset_history *h);
// Acts on the events that have changed; on all if `delta` is NULL. Call it before offsets_delete_orphans.
// True: that has become due.
bool offset_history_follow(struct shard *s, const struct image_delta *delta);

// `o` may be NULL. The position borrows nothing from it.
struct position offset_history_position(struct slice group, struct uuid topic, partition_id index,
                                        const struct committed_offset *o, struct arena *arena);
void offset_history_put_back(struct group *g, const struct image_topic *t, const struct position *p);

// ---- history_report.c

// `head` is the value of the first detail, and `texts` are those of positions. The report copies them.
struct history_report *history_report_create(log_offset id, const char *key, struct slice head,
                                             const struct slice *texts, int32_t count);
// Sends it once all that has been written is committed. Reports of changes keep their order, and the others
// pass them.
void history_report_send(struct shard *s, struct history_report *r);
bool history_reports_are_backed_up(const struct offset_history *h);
void history_reports_free(struct offset_history *h);

// ---- former_offsets.c

// The offsets that a request is about to replace or delete, in the shard's scratch arena.
struct former_offsets {
    bool wanted;           // the cluster keeps a history
    struct positions list; // incomplete once `bytes` is beyond POSITIONS_REPORT_BYTES_MAX
    size_t bytes;
    struct offsets_change change;
};

struct former_offsets former_offsets_begin(struct shard *s, const struct group *g,
                                           enum offsets_change_kind kind);
void former_offsets_add(struct former_offsets *f, struct uuid topic, partition_id index,
                        const struct committed_offset *o);
void former_offsets_add_all(struct former_offsets *f, const struct group *g);
// After the change has been written. Reports nothing unless the group had one of these offsets. `call` is
// NULL for an expiry.
void former_offsets_report(struct shard *s, const struct shard_call *call, struct slice group,
                           const struct former_offsets *f);

void former_offsets_follow(struct shard *s, log_offset id, const struct event *e); // `e` NULL: it is gone
// Adds the offsets in the removal's topic that were replaced before it and put back after it, oldest first.
void former_offsets_before_removal(struct shard *s, const struct event *removal, struct positions *list);
// Whether an undo has written the group's offsets and the image does not show its end yet. They must not
// change until then, because the next coordinator would write them again.
bool former_offsets_are_held(struct shard *s, struct slice group);
void former_offsets_fini(struct offset_history *h);

// ---- topic_positions.c

// Hands in the positions in the topics of events that the shard sees for the first time.
void topic_positions_collect(struct shard *s, const struct event *events, int32_t count);
// `e` is NULL if the event is gone. True: the offsets of its topic may be deleted now.
bool topic_positions_follow(struct shard *s, log_offset id, const struct event *e);
// Hands in the positions that have waited for this producer's marker.
void topic_positions_end_transaction(struct shard *s, int64_t producer_id, bool commit);
// Defers a commit that would replace awaited offsets, or returns the error for one that cannot wait.
int16_t topic_positions_defer(struct shard *s, struct shard_call *call, bool can_wait);
// Like former_offsets_are_held, but only against deletions: an undo replaces no offset of a new topic.
bool topic_positions_are_held(const struct group *g);
// The topic that the event's undo is filling; NULL none.
const struct image_topic *topic_positions_new_topic(const struct image *image, const struct event *e);
// Reports, once for each new topic, that all groups of the shard have their positions there.
void topic_positions_confirm(struct shard *s, log_offset id);
void topic_positions_fini(struct offset_history *h);

// ---- share_positions.c

// For an event that can be undone or is being undone. True: it concerns share groups, so this file confirms.
bool share_positions_follow(struct shard *s, const struct event *e);
// Whether the groups must remember their partitions of this deleted topic.
bool share_positions_are_awaited(struct shard *s, struct uuid topic);
// Whether an undo has created the topic, and the group's positions for it are not in the image yet.
bool share_positions_are_coming(const struct share_group *c, struct uuid topic);
// Replaces the starts of an initialization with the positions that undos have for them.
void share_positions_set_starts(struct shard *s, struct share_group_action *a);
void share_positions_fini(struct offset_history *h);

#endif
