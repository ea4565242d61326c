// SPDX-License-Identifier: Apache-2.0
// What the metadata says about the kept logs of an event (storage/undo/kept_log.h), and about the topic that
// its undo creates from them.
//
// A partition's *holders* are the replicas whose kept log has all its committed records. A holder that
// reports the log missing is one no more. A broker is a *keeper* of the event until it holds nothing, or has
// taken its logs. Only a keeper counts as a holder. These details of the event store that:
//
//   partitions N = REPLICAS/HOLDERS...   KEPT_PARTITIONS_OF_DETAIL words, each with two lists such as 3,1,2
//   keeper BROKER = EPOCH [stopped]      the broker's registration at the event
//   worth BROKER = BYTES LIFE-MS         of that keeper's logs; told once half of DELETIONS_MAX is reached
//   follows = cluster                    nobody had named the deleted topic's factor
//   cleanup = held                       core/metadata/cleanup_hold.h covered the deleted topic
//   new = TOPIC-ID NAME                  the topic that the undo has created
//   gone = REASON                        the event is EVENT_GONE, or its undo will end so
#ifndef KRAFT_CONTROLLER_KEPT_TOPIC_H
#define KRAFT_CONTROLLER_KEPT_TOPIC_H

#include "core/base/broker_list.h"
#include "core/controller/undo/history.h"

#define KEPT_PARTITIONS_OF_DETAIL 64
#define KEPT_FOLLOWS_KEY SLICE_LIT("follows")
#define KEPT_CLEANUP_KEY SLICE_LIT("cleanup")
#define KEPT_NEW_KEY SLICE_LIT("new")
#define KEPT_GONE_KEY SLICE_LIT("gone")
// The only detail of a keeper's ReportHistory. Its value is the state in which the broker has seen the event.
// For EVENT_KEPT a word follows with a character for each partition, KEPT_MISSING where it lacks its log.
#define KEPT_MISSING '-'
#define KEPT_NOT_MISSING '.'
#define KEPT_REPORT_KEY SLICE_LIT("keeper")

struct kept_partition {
    struct broker_list replicas;
    struct broker_list holders; // some of the replicas; the first one that runs will lead
};

// Appends the details of the partitions, and makes keepers of the holders that are none yet. False: a detail
// would be too long.
bool kept_partitions_store(struct record_list *records, const struct image *image, log_offset event,
                           const struct kept_partition *partitions, int32_t count);
// All partitions, in the arena. Their holders are keepers.
struct kept_partition *kept_partitions_read(const struct image *image, log_offset event, struct arena *arena,
                                            int32_t *count);
bool kept_partition_is_held_by(const struct image *image, log_offset event, partition_id index, broker_id id);

struct keeper {
    broker_epoch epoch; // -1: it was not registered
    bool was_stopped;   // in order, so that process never saw the event
};
bool keeper_find(const struct image *image, log_offset event, broker_id id, struct keeper *out);
void keeper_delete(struct record_list *records, log_offset event, broker_id id);

// What a deleted topic held. As the only detail of a ReportHistory, it is the two numbers.
#define KEPT_WORTH_KEY SLICE_LIT("worth")
struct kept_worth {
    int64_t bytes;   // 0: it had no record
    int64_t life_ms; // from its first record to its deletion
};
struct kept_worth kept_worth_parse(struct slice text);
void kept_worth_store(struct record_list *records, log_offset event, broker_id id, struct kept_worth worth);
bool kept_worth_is_told(const struct image *image, log_offset event, broker_id id);
// The most that a keeper has told. False: some partition has no holder that has.
bool kept_worth_find(const struct image *image, log_offset event, struct arena *arena,
                     struct kept_worth *out);

// An undo ends as EVENT_GONE if one partition lacks records, perhaps while a keeper of another is away. That
// keeper's logs may be the last copy, so it takes them or passes them on as after a complete undo. Only an
// event that was ruled out before any undo has no use for its logs.
bool event_needs_keepers(const struct image *image, const struct event *e);
// Whether a broker's kept log of this partition must stay. Any broker keeps removed records until their undo
// has ended.
bool event_covers(const struct image *image, const struct event *e, partition_id index, broker_id id);
// Appends the records that delete all these details.
void kept_topic_forget(struct record_list *records, const struct image *image, log_offset event);
// The id of the topic that the undo has created; zero before.
struct uuid event_new_topic(const struct image *image, log_offset event);
// The last id that undone deletions have given a topic, which may be gone again; without any, its own. Two
// ids stand for the same records if this is the same for both. `events` are all events, oldest first.
struct uuid topic_last_id(const struct image *image, const struct event *events, int32_t count,
                          struct uuid topic);
// The same for the topic of an event. It costs all configs if that topic has been deleted.
struct uuid event_last_topic_id(const struct image *image, const struct event *e, struct arena *arena);

// Where a topic comes from that an undo has created. It is stored for as long as the topic exists.
struct topic_origin {
    log_offset event;   // which may have ended
    leader_epoch epoch; // the first of each partition; the batches of lower epochs are from before the undo
};
void topic_origin_store(struct record_list *records, struct uuid topic, struct topic_origin origin);
bool topic_origin_find(const struct image *image, struct uuid topic, struct topic_origin *out);

#endif
