// SPDX-License-Identifier: Apache-2.0
// The walk over a metadata delta, as replica_apply.c and replica_create.c share it.
#ifndef KRAFT_SERVER_REPLICA_APPLYING_H
#define KRAFT_SERVER_REPLICA_APPLYING_H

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

// replica_create.c
unsigned replica_find_dir(const struct replica_manager *m, struct uuid id); // dirs_count: none
// Puts the partition into the table. NULL: the walk was abandoned.
struct partition *replica_create(struct applying *a, const struct delta_partition *d,
                                 struct topic_rules *rules);
// Tells the partition its part in a mirror.
void replica_set_mirror(const struct image *image, struct partition *p);

#endif
