// SPDX-License-Identifier: Apache-2.0
// The walk over a metadata delta, as the files that apply it share it.
#ifndef KRAFT_SERVER_REPLICA_APPLYING_H
#define KRAFT_SERVER_REPLICA_APPLYING_H

#include "core/base/hmap.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_retirement.h"
#include "core/server/scheduler/stall_guard.h"

struct applying {
    struct replica_manager *m;
    const struct image *image; // the new one
    struct image_delta *delta; // what changed
    struct stall_guard *guard; // NULL: not watched
    bool abandoned;            // another thread has taken over: change nothing more
    bool took_logs;            // a kept log was opened
    bool has_new_flags;        // a new partition's log has got its durability flag
    size_t retried;            // how many of the first postponed replicas
    struct hmap deletions;     // topic id -> id of its new event, plus one
    struct hmap
        undone; // empty until it is needed: id of a topic that an undo has created -> its event, plus one
    struct wake_list wl;             // loops to wake
    const struct image_topic *topic; // topic that `rules` belong to
    struct topic_rules *rules;       // shared by consecutive partitions of a topic; one reference
    unsigned needs_named;            // warnings so far
};

// Every use of a disk or of a partition's lock is one step.
static inline void step_begin(struct applying *a, struct log_dir *dir)
{
    stall_guard_enter(a->guard, dir);
}

static inline bool step_end(struct applying *a)
{
    a->abandoned = !stall_guard_leave(a->guard);
    return !a->abandoned;
}

// replica_apply.c
void replica_apply_role(struct applying *a, enum delta_role role,
                        void (*apply)(struct applying *a, const struct delta_partition *d));
void replica_notify_role(struct replica_manager *m, struct partition *p, const struct delta_partition *d,
                         enum replica_role role);
void replica_postpone(struct replica_manager *m, const struct delta_partition *d); // its creation

// replica_dismiss.c
void replica_dismiss_all(struct applying *a);
// With `why`, which is the line to log, the replica's log is only set aside.
void replica_dismiss(struct applying *a, const struct delta_partition *d, const char *why);

// In the next three files, `name` is the topic's and `wanted` is the log directory that the image names.
// replica_dir_choice.c
unsigned replica_find_dir(const struct replica_manager *m, struct uuid id); // dirs_count: none
// The result may be offline, or dirs_count if no directory is online.
unsigned replica_choose_dir(struct replica_manager *m, const struct delta_partition *d, struct uuid wanted);
// The directory with the most room for a move; dirs_count if all are offline or cordoned.
unsigned replica_choose_move_dir(struct replica_manager *m);

// replica_stored.c
// Whether the start has found a log with the replica's name and topic id, and nobody has claimed it.
bool replica_is_stored(const struct replica_manager *m, const struct delta_partition *d);
// Takes the replica's log from those that the start has found. NULL: there is none.
struct partition_log *replica_claim_stored(struct replica_manager *m, const struct delta_partition *d,
                                           const char *name, struct uuid wanted, struct topic_rules *rules);
bool replica_accepts_older_metadata(const struct replica_manager *m);

// replica_start_loss.c
struct start_loss {
    struct log_loss loss; // of records that the log is known to have had
    log_offset cut_end;   // of intact batches that recovery or the journal could not leave in it; 0 none
    bool is_of_kept_log;  // an undo has brought the log back
};
// Call it before the log is claimed. Finds nothing after the first image, or for a directory that is missing.
struct start_loss replica_find_start_loss(struct replica_manager *m, const struct delta_partition *d,
                                          const char *name, struct uuid wanted);
// The partition has a log. `is_alone`: it has no other replica.
void replica_report_start_loss_locked(struct replica_manager *m, struct partition *p, bool is_alone,
                                      struct start_loss found);

// replica_create.c
// Puts the partition into the table. NULL: the walk was abandoned.
struct partition *replica_create(struct applying *a, const struct delta_partition *d,
                                 struct topic_rules *rules);
// Tells the partition its part in a mirror.
void replica_set_mirror(const struct image *image, struct partition *p);

// replica_undo.c
void replica_find_deletions(struct applying *a); // initializes a->deletions
struct keeping replica_keeping_of(const struct applying *a, struct uuid topic, partition_id index);
// For the deleted partitions that this process has never had. With the first image, their stored logs are
// kept or deleted. Later ones came and went between two images, or were postponed. They are kept as they
// began, since nothing can have been committed there while this broker was in sync. Call it after the
// replicas of the image's deletions were dismissed.
void replica_keep_unseen(struct applying *a);
void replica_keep_postponed(struct applying *a, const struct delta_partition *d);
// For a deleted replica without a log, which may have failed to take the kept log of an undo.
void replica_keep_untaken(struct applying *a, const struct delta_partition *d);
// Whether an undo has created the partition before this broker could keep its log.
bool replica_awaits_kept_log(const struct applying *a, const struct delta_partition *d);
// Whether an undo has created the partition, and relies on this broker's kept log.
bool replica_holds_kept_log(const struct applying *a, const struct delta_partition *d);
struct taken_log {
    struct partition_log *log; // NULL: it is missing, or cannot be opened now
    unsigned dir;              // where it is or may be; dirs_count: it is missing
    struct log_loss loss;
};
struct taken_log replica_take_log(struct applying *a, const struct delta_partition *d, const char *topic,
                                  struct topic_rules *rules);

#endif
