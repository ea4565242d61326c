// SPDX-License-Identifier: Apache-2.0
// The elections that compare logs: of a partition that has no in-sync or eligible replica, the first one
// after a replica has stayed eligible by its durability flag, and that of a replica which is still
// unconfirmed.
#ifndef KRAFT_CONTROLLER_BEST_LOG_H
#define KRAFT_CONTROLLER_BEST_LOG_H

#include "core/controller/controller_priv.h"
#include "core/controller/loss/losses.h"

// Returns the leader, or LEADER_NONE while the election waits. `usual` is the choice that holds without a
// comparison: the last known leader, or any replica in an unclean election. Starts the partition's survey.
broker_id best_log_elect(const struct partition_change *b, broker_id usual);
// Whether committed records may be lost if this replica becomes the leader, and why.
bool best_log_may_lose(const struct partition_change *b, broker_id leader, struct record_loss *out);
// A snapshot of a disk passes for a valid durability flag. So this appends the mark that makes the next
// election compare logs, and the partition must be without a leader until then. False: its logs are never
// compared.
bool best_log_check_flags(const struct partition_change *b, struct record_list *records);
// The leader in place of b->candidate: that one, or, if its flag is still to be checked, a replica whose log
// continues its log. LEADER_NONE while the election waits.
broker_id best_log_confirm(const struct partition_change *b);
enum log_standing {
    LOG_CONFIRMED,   // it reaches as far as the leader's, or the election has compared none
    LOG_UNCONFIRMED, // it is behind the leader's or was not seen; a high watermark can be too old to say more
    LOG_LACKING,     // it lacks records which the leader knows to be committed
};
// What that comparison has shown of another replica's log.
enum log_standing best_log_standing(const struct partition_change *b, broker_id leader, broker_id replica);
// Whether recovery has cut intact batches which that leader lacks. Nothing says that they were committed.
bool best_log_leaves_possible_loss(const struct partition_change *b, broker_id leader,
                                   struct record_loss *out);
// Starts the survey of a leaderless partition. True: a running replica has yet to answer.
bool best_log_ask(const struct partition_change *b);
// What the election of a leaderless partition waits for, as a sentence; NULL if it compares no logs.
const char *best_log_waits_for(const struct partition_change *b);

#endif
