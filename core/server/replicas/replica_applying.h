// SPDX-License-Identifier: Apache-2.0
// The walk over a metadata delta, as replica_apply.c and replica_create.c share it.
#ifndef KRAFT_SERVER_REPLICA_APPLYING_H
#define KRAFT_SERVER_REPLICA_APPLYING_H

#include "core/base/hmap.h"
#include "core/server/replicas/replica_manager.h"
#include "core/server/scheduler/stall_guard.h"

struct applying {
    struct replica_manager *m;
    const struct image *image;       // the new one
    const struct image_delta *delta; // what changed
    struct stall_guard *guard;       // NULL: not watched
    bool abandoned;                  // another thread has taken over: change nothing more
    bool cleared;                    // the high watermark of a deleted log was cleared
    bool removed;                    // a log was deleted
    bool took_logs;                  // a kept log was opened
    struct hmap deletions;           // topic id -> id of its new event, plus one
    struct hmap undone;  // if there are any of those: the ids of the topics that undos have created
    struct wake_list wl; // loops to wake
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

// replica_create.c
unsigned replica_find_dir(const struct replica_manager *m, struct uuid id); // dirs_count: none
// Puts the partition into the table. NULL: the walk was abandoned.
struct partition *replica_create(struct applying *a, const struct delta_partition *d,
                                 struct topic_rules *rules);
// Tells the partition its part in a mirror.
void replica_set_mirror(const struct image *image, struct partition *p);

// replica_undo.c
void replica_find_deletions(struct applying *a); // initializes a->deletions
// Keeps the log of a deleted topic, and frees it. `lost_end` is the former end of a loss; 0 none. False: no
// event covers the log, and it is still the caller's.
bool replica_keep_log(struct applying *a, struct uuid topic, struct partition_log *log, log_offset watermark,
                      log_offset lost_end);
// With the first image: keeps or deletes the stored logs of the topics that the history has as deleted.
void replica_keep_stored(struct applying *a);
// With later images: keeps empty logs of the partitions that were created and deleted since the last one.
// Nothing can have been committed there while this broker was in sync.
void replica_keep_skipped(struct applying *a);
// Whether an undo has created the partition, and relies on this broker's kept log.
bool replica_holds_kept_log(const struct applying *a, const struct delta_partition *d);
struct taken_log {
    struct partition_log *log; // NULL: it is missing, or cannot be opened now
    unsigned dir;              // where it is or may be; dirs_count: it is missing
    log_offset former_end;     // as in log_dir_losses.h; 0: it is whole
};
struct taken_log replica_take_log(struct applying *a, const struct delta_partition *d, const char *topic,
                                  struct topic_rules *rules);

#endif
