// SPDX-License-Identifier: Apache-2.0
// Forgets the groups and transactional ids that clients have left behind, while their share is over half
// full.
//
// A state machine embeds a `struct leftover` in each entry, and reports every change, also while it loads.
// After the step, shard_type.judge_leftover sorts the changed entries into one queue for each kind. So the
// queues have the order of the log, and a new coordinator has the same.
//
// Names are hashed evenly over the shards. So the oldest entries of the node are in the longest queues, and
// only those are shortened.
#ifndef KRAFT_SHARD_LEFTOVERS_H
#define KRAFT_SHARD_LEFTOVERS_H

#include "core/base/budget.h"
#include "core/base/list.h"
#include "core/base/types.h"

#define LEFTOVER_LIFE_MS_MAX 3600000 // what has been in use for so long is no leftover

struct shard;
struct shard_type;

// Zero it before first use.
struct leftover {
    struct list_node link; // in a queue, among the changed ones, or in no list
    uint32_t bytes;        // counted in its queue; 0 outside one
    uint8_t kind;          // of that queue
    bool reused;           // the state machine's: it has been used more than once
    time_ms first_used_at; // the state machine's; 0: long ago, or not known
};

struct leftover_verdict {
    enum leftover_kind kind;
    int64_t bytes;
    time_ms last_used_at;
};

struct leftovers {
    struct list changed;
    struct leftover_queue {
        struct list entries; // oldest first
        int64_t bytes;
        int64_t published; // of them, in the budget's share
    } queues[LEFTOVER_KINDS];
};

void leftovers_init(struct shard *s);
void leftovers_fini(struct shard *s);

void leftover_changed(struct shard *s, struct leftover *l);
void leftover_remove(struct shard *s, struct leftover *l);
// By its uses alone; the state machine knows whether it is idle.
enum leftover_kind leftover_kind_of(const struct leftover *l, time_ms last_used_at);

// The driver's, between steps, with the shard's bytes charged to the budget. Each entry goes in a step of its
// own.
void leftovers_judge(struct shard *s, const struct shard_type *type);
void leftovers_forget(struct shard *s, const struct shard_type *type); // a few, if any are due
// When to call both again without a step, because other shards fill the share too. INT64_MAX: no need.
int64_t leftovers_wait_ms(const struct shard *s);

#endif
