// SPDX-License-Identifier: Apache-2.0
// Brings a replica in line with its remote tier, from the footer of the tier's last segment.
#ifndef KRAFT_SERVER_PARTITION_TIER_RESYNC_H
#define KRAFT_SERVER_PARTITION_TIER_RESYNC_H

#include "core/server/partition/partition.h"

// Restarts the log at the remote end if it does not fit the head and the replica leads, or follows in
// `follow_epoch` (-1: a follower's log is left alone). Also restores lost epochs, starts the repair of
// records that have left the store, and has a leader end the transactions that are open at the remote end.
//
// ERR_AGAIN: the replica or the head has changed, or the follower had no reason to restart. Other errors are
// the store's and the log's. Blocks, without holding a lock while it waits for the store.
int partition_tier_resync(struct partition *p, leader_epoch follow_epoch, struct errmsg *why);

#endif
