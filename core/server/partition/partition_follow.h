// SPDX-License-Identifier: Apache-2.0
// Carries out a follower's decisions (core/replica_rules/follower.h) on the partition's log. Any thread.
#ifndef KRAFT_SERVER_PARTITION_FOLLOW_H
#define KRAFT_SERVER_PARTITION_FOLLOW_H

#include "core/replica_rules/follower.h"
#include "core/server/partition/partition.h"

enum follow_result {
    FOLLOW_READY,       // fetch at the position
    FOLLOW_UNFLUSHED,   // flush first, for flush.messages or a move: a fetch acknowledges the records
    FOLLOW_WOULD_BLOCK, // nothing was done: call partition_follow_blocking on a pool
    FOLLOW_FAILED,      // the disk is full or offline, or a full resync is due; `why` is set
    FOLLOW_STALE,       // the partition is deleted, or no longer follows in at->epoch
};

#define FOLLOW_AWAITS_RESYNC "the log must be copied again, once the leader's has been read and found intact"

// Reads where to fetch in at->epoch.
enum follow_result partition_follow_position(struct partition *p, struct follower_position *at,
                                             struct errmsg *why);
// Carries out FOLLOWER_ACCEPT_START.
void partition_follow_accept_start(struct partition *p);
// Carries out an APPEND, RESTART or TRUNCATE that was decided at `at`, and moves `at`. If the log no longer
// ends there, the action is skipped.
enum follow_result partition_follow(struct partition *p, struct follower_position *at,
                                    const struct follower_action *a, time_ms now, struct wake_list *wl,
                                    struct errmsg *why);
// Like partition_follow, but it may load, truncate and roll the log, and create its files.
enum follow_result partition_follow_blocking(struct partition *p, struct follower_position *at,
                                             const struct follower_action *a, time_ms now,
                                             struct wake_list *wl, struct errmsg *why);

#endif
