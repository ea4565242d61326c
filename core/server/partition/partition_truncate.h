// SPDX-License-Identifier: Apache-2.0
// Carries out a follower's truncation, as core/replica_rules/truncation.h plans it.
#ifndef KRAFT_SERVER_PARTITION_TRUNCATE_H
#define KRAFT_SERVER_PARTITION_TRUNCATE_H

#include "core/replica_rules/follower.h"
#include "core/server/partition/partition_cut.h"

// `a` is a FOLLOWER_TRUNCATE or a FOLLOWER_RESTART that was decided at `at`. The caller holds the io_lock
// too, has set the cut's `recheck` and `data`, and ends it with partition_cut_checkpoint. The errors are
// those of partition_cut_locked; ERR_AGAIN also says that the log waits for a full resync instead. Blocks.
int partition_truncate_locked(struct partition *p, const struct follower_position *at,
                              const struct follower_action *a, time_ms now, struct partition_cut *cut,
                              struct wake_list *wl, struct errmsg *why);

#endif
