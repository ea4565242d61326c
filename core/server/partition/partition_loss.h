// SPDX-License-Identifier: Apache-2.0
// A replica that lacks committed records: it must not count as in sync or eligible until it has them again.
//
// As leader it would make the other replicas truncate theirs. So it stops serving, and the controller removes
// it from the ISR and ELR and elects another leader. All functions are called with the partition's lock held.
#ifndef KRAFT_SERVER_PARTITION_LOSS_H
#define KRAFT_SERVER_PARTITION_LOSS_H

#include "core/server/partition/partition.h"

// Whether another replica is known to hold every committed record.
bool partition_has_successor_locked(const struct partition *p);
// Reports that the log lacks committed records below `end`, because it is too short or has a damaged range.
// Sets `resigned` if the replica leads and is going to be replaced. Does no I/O, and may be repeated.
void partition_report_loss_locked(struct partition *p, log_offset end);
// The replica holds every committed record again.
void partition_clear_loss_locked(struct partition *p);
// The controller has made this replica the leader, possibly before it learned of a loss.
void partition_loss_elected_locked(struct partition *p);

#endif
