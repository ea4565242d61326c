// SPDX-License-Identifier: Apache-2.0
// Forgets the groups and transactional ids that clients have left behind, while they crowd their share.
//
// A state machine embeds a `struct leftover` in each entry, and reports every change, also while it loads.
// After the step, shard_type.judge_leftover sorts the changed entries into one queue for each bin
// (name_patterns.h). So the queues have the order of the log, and a new coordinator has the same.
//
// Names are hashed evenly over the shards. So the oldest entries of the shared pattern that pays are in its
// longest queues, and only those are shortened.
#ifndef KRAFT_SHARD_LEFTOVERS_H
#define KRAFT_SHARD_LEFTOVERS_H

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/types.h"

#define LEFTOVER_LIFE_MS_MAX 3600000 // what has been in use for so long is no leftover

struct shard;
struct shard_type;

enum leftover_kind {
    LEFTOVER_SPENT,   // used once at most
    LEFTOVER_BRIEF,   // used repeatedly, but only for a short time
    LEFTOVER_OVERDUE, // unused for its whole retention, so that forgetting it is not early
    LEFTOVER_NONE
};

// Zero it before first use.
struct leftover {
    struct list_node link;        // in its queue, among the changed ones, or in no list
    struct leftover_queue *queue; // that counts it; NULL: none, and the next two mean nothing
    struct pattern *pattern;
    uint32_t bytes;
    bool reused;           // the state machine's: it has been used more than once
    time_ms first_used_at; // the state machine's; 0: long ago, or not known
    uint64_t user;         // the hash of its user's name; 0: anonymous, or not known
};

struct leftover_verdict {
    enum leftover_kind kind;
    struct slice name;
    int64_t bytes; // more than 0
    time_ms last_used_at;
};

struct leftovers {
    struct list changed;
    struct hmap queues; // bin -> struct leftover_queue
    uint64_t moves;     // of patterns, that the queues have followed
};

void leftovers_init(struct shard *s);
void leftovers_fini(struct shard *s);

void leftover_changed(struct shard *s, struct leftover *l);
void leftover_remove(struct shard *s, struct leftover *l);
uint64_t leftover_calling_user(const struct shard *s);
void leftover_set_user(struct shard *s, struct leftover *l, uint64_t user);
// By its uses alone; the state machine knows whether it is idle.
enum leftover_kind leftover_kind_of(const struct leftover *l, time_ms last_used_at);

// The driver's, between steps, with the shard's bytes charged to the budget. Each entry goes in a step of its
// own.
void leftovers_judge(struct shard *s, const struct shard_type *type);
void leftovers_forget(struct shard *s, const struct shard_type *type); // a few, if any are due
// When to call both again without a step, because other shards fill the share too. INT64_MAX: no need.
int64_t leftovers_wait_ms(const struct shard *s);

#endif
