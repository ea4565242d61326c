// SPDX-License-Identifier: Apache-2.0
// The background work on a broker's replicas. The assembly creates it after broker_init, and destroys it
// before broker_fini.
#ifndef KRAFT_SERVER_UPKEEP_H
#define KRAFT_SERVER_UPKEEP_H

#include "core/base/logline.h"
#include "core/server/replica_manager/replica_observer.h"
#include "core/server/scheduler/scheduler.h"

struct broker;

struct upkeep {
    struct broker *broker;
    struct scheduler scheduler;
    struct cleaner *cleaner; // NULL until upkeep starts
    struct scrubber *scrubber;
    struct tier_resyncer *resyncer;
    struct log_mover *mover;
    struct removal_work *removals;
    struct task_class verifier, shrink_checks;
    struct node_task start_task, stop_task; // both can be posted at the same time
    struct replica_observer observer;       // resumes the interrupted moves after the first image
    bool resumed;
    unsigned flush_looks; // times that the periodic flush ran
    struct task_class write_behind;
    struct task write_behind_task; // ticks the write-behind of all directories
    unsigned descriptor_looks;     // times that the open files were reviewed
    unsigned files_reopened;       // lately, after they were closed for want of descriptors
    struct log_limit descriptor_warnings;
};

void upkeep_create(struct broker *b); // sets b->upkeep; before the first image
// Start the periodic work once the loops run, and stop all work before node_shutdown. Any thread.
void upkeep_start(struct broker *b);
void upkeep_stop(struct broker *b);
void upkeep_destroy(struct broker *b); // after the loops and pools have ended

// For the files of this layer.
void replica_retain(struct replica_manager *m, struct partition *p); // one retention step; blocks
void shrink_checks_init(struct upkeep *u); // after the verifier, whose pool it shares
void shrink_checks_review(struct upkeep *u, const struct image *image); // once `image` is applied
void verifier_init(struct task_class *checks, const struct broker_env *env);
void verifier_add_locked(struct partition *p, log_offset from, log_offset bound);

#endif
