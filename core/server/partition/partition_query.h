// SPDX-License-Identifier: Apache-2.0
// What the layers above may ask of a replica. Each call is one critical section of the partition. Any thread.
//
// An int16_t result is an enum kafka_error. A callback runs with the partition's lock held.
#ifndef KRAFT_SERVER_PARTITION_QUERY_H
#define KRAFT_SERVER_PARTITION_QUERY_H

#include "core/replica_rules/repair_rules.h"
#include "core/server/partition/partition.h"
#include "storage/repair/log_check.h"

struct arena;

struct partition_snapshot {
    int16_t error; // KE_NONE if the replica leads and serves; else what a request for the leader gets
    enum replica_role role;
    broker_id leader;
    leader_epoch epoch;
    log_offset log_start, high_watermark, log_end;
    log_offset low_watermark; // the lowest log start of the live replicas; -1 on error
    bool knows_end;           // a new leader's high watermark has caught up (KIP-207)
    bool under_min_isr;
    bool replicated; // the ISR has another member
};
struct partition_snapshot partition_snapshot(struct partition *p);
// It never waits, and is false while the partition's lock is busy.
bool partition_has_stopped_leading(struct partition *p);

// The topic's rules with a reference for the caller, and the log start.
struct topic_rules *partition_rules(struct partition *p, log_offset *log_start);

// ---- followers ------------------------------------------------------------------------------------------

struct follower_snapshot {
    struct replica_progress progress;
    bool in_isr;
};
// A snapshot with copies of the followers in `arena`.
struct partition_snapshot partition_followers(struct partition *p, struct arena *arena,
                                              struct follower_snapshot **followers, int32_t *count);
// The in-sync follower with the longest log among those that have `offset` and suit; -1 none.
broker_id partition_best_follower(struct partition *p, log_offset offset,
                                  bool (*suits)(void *data, broker_id id), void *data);

// ---- producers ------------------------------------------------------------------------------------------

// Sets *error to the result of `look`, or returns false and sets it to why the producers are not available.
bool partition_read_producers(struct partition *p, bool leader_only,
                              int16_t (*look)(const struct producer_states *producers, void *data),
                              void *data, int16_t *error);
// producer_states_guard on a leader.
int16_t partition_guard_producer(struct partition *p, const struct producer_batch *batch, bool bumps_epoch,
                                 time_ms now, producer_guard *guard);

// ---- the log --------------------------------------------------------------------------------------------

// Makes the log start of a tiered log durable unless the head has it. Returns an ERR_ code. Blocks.
int partition_save_log_start(struct partition *p);
// The same, and writes the log start into the partition's own directory (plog_note_start).
int partition_note_log_start(struct partition *p);

// The end offset of the largest epoch at or below `epoch` (KIP-101). Both results are -1 if there is none.
int16_t partition_end_of_epoch(struct partition *p, leader_epoch current_epoch, bool leader_only,
                               leader_epoch epoch, leader_epoch *found, log_offset *end);

// Reads up to the log end as the leader of `epoch`, as plog_read_verified does. Also ERR_NOTLEADER. Raises
// args->offset to the log start and sets args->bound; without `batches` it does only that. Blocks.
int partition_read_as_leader(struct partition *p, leader_epoch epoch, struct plog_read_args *args,
                             struct slice *batches, struct errmsg *why);

// For a reader that follows a leader's log by itself. True if the replica has led without a break or a
// mirror's switch since the epoch `since` (-1: any). Only then is *last_stable set, and `watch` armed to wake
// `waiter`. Both may be NULL.
bool partition_watch_end(struct partition *p, leader_epoch since, struct partition_watch *watch,
                         struct waiter *waiter, struct partition_snapshot *out, log_offset *last_stable);

// The last trim that this leader has reported to the history, whose image may not show it yet. Zero: none.
struct reported_trim {
    log_offset to;
    time_ms time;
};
void partition_note_reported_trim(struct partition *p, struct reported_trim trim);
struct reported_trim partition_reported_trim(struct partition *p);

struct partition_storage {
    char topic[250]; // a name has at most 249 characters
    const struct log_dir *dir;
    int64_t size;
    struct slice uncleanable;        // why compaction has failed, in the arena; null if it has not
    const struct log_dir *moving_to; // NULL without a move
    int64_t moved_bytes, move_lag;   // of the copy there
};
bool partition_storage(struct partition *p, struct arena *arena,
                       struct partition_storage *out); // false: no log

// ---- damage (partition_damage.h) ------------------------------------------------------------------------

struct partition_health {
    log_offset local_start, high_watermark, log_end;
    int64_t size;
    bool compacted;        // it may have gaps
    unsigned damage_count; // may exceed the room of `damage`
    struct plog_damage damage[PLOG_DAMAGE_MAX];
};
int16_t partition_health(struct partition *p, struct partition_health *out);
struct repair_source_state partition_source_state(struct partition *p);
bool partition_ends_lost_range(struct partition *p, log_offset offset);
// A leader's batches in [from, bound) could not be parsed. Has them verified, and returns the reader's error.
int16_t partition_report_unreadable(struct partition *p, log_offset from, log_offset bound);

#endif
