// SPDX-License-Identifier: Apache-2.0
// What the metadata says about a *removal*, which is an event of the type EVENT_RECORDS_REMOVED, and what
// brokers report about one. docs/internals/history.md has the protocol. These are its details:
//
//   cause = trim | retention
//   shape = PARTITIONS REPLICATION-FACTOR
//   round = ROUND                                     of a mirrored topic when the event began, unless 0
//   before KEY, after KEY = VALUE                     the topic's own value of a retention key, if it had one
//   former = MS BYTES COMPACTED                       struct former_retention
//   range PARTITION = TRIMS [FROM TO]...              TO is `open` for RANGE_OPEN
//   joined = TIME                                     of the last later trim that has changed a range
//   restored = yes                                    a metadata restore has made ranges of kept segments
//   cut PARTITION = OFFSET EPOCH                      of the first failback that has cut into the ranges
//   continued = ID                                    the event that has this retention in a later round
//   undo = ATTEMPT NAME                               the undo that is under way
//   clock = BEGAN [WHOLE]                             when that attempt began, and when its logs were whole
//   expired = yes                                     an undo has taken expired offsets off the ranges
//   seed PARTITION = ATTEMPT BROKER EPOCH OFFER       the best offer
//   twins PARTITION = ATTEMPT [BROKER EPOCH]...       others that have offered the same batches
//   more = ATTEMPT                                    an offer has records that the best one lacks
//   answered BROKER = ATTEMPT OBSTACLE                the broker has offered all that it can
//   evicted BROKER = yes                              the broker has erased kept segments to free space
//   failed = REASON                                   of the last undo
#ifndef KRAFT_CONTROLLER_REMOVAL_H
#define KRAFT_CONTROLLER_REMOVAL_H

#include "core/base/broker_list.h"
#include "core/controller/undo/history.h"
#include "core/base/undo/removed_ranges.h"
#include "core/metadata/undo/undo_rule.h"

// The keys of a report's details. The first three make, extend or end ranges, and the others belong to an
// undo. An OFFER is FIRST REACH END [LAST-EPOCH DIGEST [FROM TO]...], as in storage/undo/rebuilt_log.h.
#define REMOVAL_TRIM "trim"         // PARTITION FROM TO [TIME]; releases before 0.7.0 tell no time
#define REMOVAL_OPEN "open"         // PARTITION FROM
#define REMOVAL_CLOSE "close"       // PARTITION TO
#define REMOVAL_REBUILT "seed"      // PARTITION ATTEMPT OFFER
#define REMOVAL_EXPIRED "expired"   // PARTITION TO
#define REMOVAL_ANSWERED "answered" // ATTEMPT OBSTACLE

#define REMOVAL_DETAILS_MAX 2000 // of a report

#define EXACT_TRIMS_MAX 3 // of a partition in one event; further ones are routine, and its range opens

#define RETENTION_KEYS 3
extern const char *const retention_keys[RETENTION_KEYS];

// The removals of one topic, oldest first.
struct removals {
    const struct image *image;
    struct event *events;
    int32_t count;
};

// Whether the topic is of a kind whose removed records can come back.
bool removal_is_possible(const struct image *image, const struct image_topic *t);
bool removal_is_trim(const struct image *image, const struct event *e);
bool removal_is_routine(const struct image *image, const struct event *e); // in any partition
#define REMOVAL_RESTORED_KEY SLICE_LIT("restored")
#define REMOVAL_JOINED_KEY SLICE_LIT("joined")
// Whether it has gone on after its beginning: later trims have joined it, or it is a lowered retention. It
// may then have taken records from groups that had no position in a partition when it began. Nobody knows
// which of those such a group had finished, so it gets them all.
bool removal_has_later_parts(const struct image *image, const struct event *e);

// A failback fences the topic, which begins a new round (mirrors.h), and may then give its offsets to other
// records. So removals of different rounds share neither trims nor segments.
#define REMOVAL_ROUND_KEY SLICE_LIT("round")
int64_t removal_round(const struct image *image, log_offset id);
int64_t removal_present_round(const struct image *image, struct uuid topic);
bool removal_is_of_present_round(const struct image *image, const struct event *e);
#define REMOVAL_CONTINUED_KEY SLICE_LIT("continued")
// Appends at most one record for a failback's cut, after which the log has the leader epochs from `epoch` on.
void removal_note_cut(struct record_list *records, const struct image *image, log_offset id,
                      partition_id index, log_offset offset, leader_epoch epoch);
// From this leader epoch on, the log has other records at offsets of the ranges. -1: it has none.
leader_epoch removal_cut_epoch(const struct image *image, log_offset id, partition_id index);

// What the topic would keep without this removal and the lowered retentions before it. It goes on applying
// to the kept segments. INT64_MAX: no limit.
struct former_retention {
    int64_t ms, bytes;
    bool is_compacted;
};
struct former_retention removal_former_retention(const struct image *image, log_offset id);

// Whether brokers keep what leaves a log in its ranges.
bool removal_keeps(const struct image *image, const struct event *e);
// The value of a retention key `when` is "before" or "after" a lowered retention; null: it was not set.
struct slice removal_config(const struct image *image, const struct event *e, const char *when,
                            const char *key);

// The lowered retention that the topic still has; NULL none. Its ranges should be open, or else be continued
// in an event of the present round.
const struct event *removals_in_force(const struct removals *r);
// The event that a trim by this principal joins; NULL none. One that has used up half its time takes no more,
// nor does one of an earlier round, or one that began before the first share group.
const struct event *removals_to_join(const struct removals *r, struct slice principal, time_ms now,
                                     int64_t undo_ms);

struct partition_removal {
    int64_t trims; // that were reported
    struct removed_ranges ranges;
};
struct partition_removal removal_of_partition(const struct image *image, log_offset id, partition_id index);
void removal_store_partition(struct record_list *records, log_offset id, partition_id index,
                             const struct partition_removal *p);
// How many partitions the topic has or had.
int32_t removal_partition_count(const struct image *image, const struct event *e);

bool removal_is_evicted(const struct image *image, log_offset id, broker_id broker);
void removal_mark_evicted(struct record_list *records, log_offset id, broker_id broker);

// ---- the undo

// Identifies the undo that waits for rebuilt logs; -1 none.
log_offset removal_attempt(const struct image *image, const struct event *e);

// A log that one broker has built from what it has kept of a partition.
struct rebuilt_offer {
    broker_id broker;
    broker_epoch epoch;
    log_offset first, reach;    // it has the removed records of [first, reach)
    log_offset end;             // of the log
    leader_epoch last_epoch;    // of its batches
    int64_t digest;             // of those; below 1: not known
    struct removed_ranges runs; // all that it has
};
void rebuilt_offer_parse(struct slice text,
                         struct rebuilt_offer *out); // sets all but the broker and its epoch
const char *rebuilt_offer_format(const struct rebuilt_offer *s, struct arena *arena);
// The best one of this attempt. False: there is none.
bool rebuilt_offer_find(const struct image *image, log_offset id, partition_id index, log_offset attempt,
                        struct rebuilt_offer *out);
void rebuilt_offer_store(struct record_list *records, log_offset id, partition_id index, log_offset attempt,
                         const struct rebuilt_offer *s);
// The brokers that have the best one and still run in the registration that has offered it.
struct broker_list rebuilt_offer_holders(const struct image *image, log_offset id, partition_id index,
                                         log_offset attempt, struct arena *arena);
void rebuilt_offer_store_twin(struct record_list *records, const struct image *image, log_offset id,
                              partition_id index, log_offset attempt, const struct rebuilt_offer *twin);
log_offset removal_last_attempt(const struct image *image, log_offset id);
#define REMOVAL_MORE_KEY SLICE_LIT("more")
bool removal_has_more(const struct image *image, log_offset id); // than the best offers of its last attempt
bool rebuilt_offer_is_whole(const struct rebuilt_offer *s, const struct removed_ranges *ranges);
// Where a group goes on in the new topic that had this position in the old one.
log_offset rebuilt_offer_position(const struct image *image, log_offset id, partition_id index,
                                  log_offset position);

// Why a broker may be able to offer more later.
enum rebuild_obstacle { OBSTACLE_NONE, OBSTACLE_ROOM, OBSTACLE_DISK, OBSTACLE_TRANSACTION, OBSTACLES };
// False: the broker has not answered this attempt.
bool removal_answer_find(const struct image *image, log_offset id, broker_id broker, log_offset attempt,
                         enum rebuild_obstacle *out);
void removal_answer_store(struct record_list *records, log_offset id, broker_id broker, log_offset attempt,
                          enum rebuild_obstacle obstacle);

#endif
