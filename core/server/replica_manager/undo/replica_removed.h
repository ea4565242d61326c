// SPDX-License-Identifier: Apache-2.0
// Keeps the segments with records that a trim or a lowered retention has removed (removal.h).
//
// A segment that retention or compaction has taken out of a log is renamed into the kept log of its event
// (kept_segments.h). Where a log is emptied or leaves, or a second event needs the segment, it gets a hard
// link. Only an active segment is held open and copied in the background.
// A replica that misses a segment merely has less to offer for an undo.
#ifndef KRAFT_SERVER_REPLICA_REMOVED_H
#define KRAFT_SERVER_REPLICA_REMOVED_H

#include "core/base/list.h"
#include "core/controller/undo/removal.h"
#include "core/metadata/delta.h"

struct broker_env;
struct log_dir;
struct partition;
struct partition_log;
struct plog_pending_deletion;
struct replica_manager;
struct task;
struct task_class;

// A trim can reach a follower before its event does, so segments that are pending deletion stay at least this
// long.
#define REMOVED_GRACE_MS 3000

// Sets env->removed_records and env->keep_for_undo.
void replica_removed_open(struct replica_manager *m);
void replica_removed_close(struct replica_manager *m);
// The task to wake for copies, reports and undos. Before the first image.
void replica_removed_set_task(const struct broker_env *env, struct task_class *class, struct task *task);

// The thread that applies images calls these before and after each.
void replica_removed_applying(const struct broker_env *env, const struct image *image,
                              const struct image_delta *delta);
void replica_removed_applied(const struct broker_env *env, const struct image_delta *delta);
// Keeps the removed records of a log that was found at the start, and whose replica has moved or was deleted
// meanwhile. Call it with the first image, before the log's directory is renamed. Blocks.
void replica_removed_keep_stored(const struct broker_env *env, struct partition_log *log);

// ---- any thread

void replica_removed_wake(const struct broker_env *env);       // the task
int64_t replica_removed_undo_ms(const struct broker_env *env); // 0: a new event would not be kept
// The removals for which brokers keep segments. Both results need replica_removals_fini. The second has those
// of all topics, and no image while one is being applied.
struct removals replica_removals_of(const struct broker_env *env, struct uuid topic);
struct removals replica_removals_applied(const struct broker_env *env);
void replica_removals_fini(struct removals *r);

// Whether a leader must not apply its retention yet, because its event does not say where that begins.
bool replica_removed_awaits_range_locked(const struct partition *p);
// Retention has moved the leader's log start on from `log_start`, or the topic is deleted.
void replica_removed_end_ranges_locked(const struct partition *p, log_offset log_start);
// Where that has ended an open range, which the controller has yet to learn; -1 nowhere.
log_offset replica_removed_range_end(const struct broker_env *env, log_offset event, partition_id index);

// The replica whose segments are pending deletion.
struct segments_owner {
    struct uuid topic;
    partition_id index;
    struct log_dir *dir;
    log_offset log_start;
};
// Segments that have left their log, but still lie in its directory.
struct pending_segments {
    struct segments_owner owner;
    const struct plog_pending_deletion *files;
    // Private to replica_removed.c.
    struct list_node link;
    uint64_t seen; // the history for which all that is needed has been taken; 0 while that is under way
};
// Watch them before releasing the io_lock under which they left the log, and until their files are removed.
void replica_removed_watch(const struct broker_env *env, struct pending_segments *pending);
void replica_removed_unwatch(const struct broker_env *env, struct pending_segments *pending);
// Takes the segments that an event needs, unless the history is as it was. With no lock held. Blocks.
// False: descriptors were short, so the segments must stay for another call.
bool replica_removed_keep(const struct broker_env *env, struct pending_segments *pending);
// The same for all watched segments of a log whose directory is about to be renamed. Under io_lock alone.
void replica_removed_hand_over(struct partition *p);
// Whether the history has changed since replica_removed_keep last took these segments.
bool replica_removed_has_news(const struct broker_env *env, const struct pending_segments *pending);
// Whether watched segments of this replica may be on their way into a kept log.
bool replica_removed_is_keeping(const struct partition *p);
// Makes one of the copies that wait. False: there is none. One thread at a time. Blocks.
bool replica_removed_copy(const struct broker_env *env);

struct kept_log_name;
// An open range takes every segment that leaves, also those of an event that this broker hears of later. This
// links such segments of one kept log into those of the topic's other events. Blocks.
void replica_removed_share(const struct broker_env *env, struct log_dir *dir,
                           const struct kept_log_name *from);

#endif
