// SPDX-License-Identifier: Apache-2.0
// The election of a partition that has no in-sync or eligible replica: the replica with the best log leads.
#ifndef KRAFT_CONTROLLER_BEST_LOG_H
#define KRAFT_CONTROLLER_BEST_LOG_H

#include "core/controller/controller_priv.h"
#include "core/controller/losses.h"

// Returns the leader, or LEADER_NONE while the election waits. `usual` is the choice that holds without a
// comparison: the last known leader, or any replica in an unclean election. Starts the partition's survey.
broker_id best_log_elect(const struct partition_change *b, broker_id usual);
// Whether committed records may be lost if this replica becomes the leader, and why.
bool best_log_may_lose(const struct partition_change *b, broker_id leader, struct record_loss *out);
// Starts the survey of a leaderless partition. True: a running replica has yet to answer.
bool best_log_ask(const struct partition_change *b);
// What the election of a leaderless partition waits for, as a sentence; NULL if it compares no logs.
const char *best_log_waits_for(const struct partition_change *b);

#endif
