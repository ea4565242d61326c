// SPDX-License-Identifier: Apache-2.0
// Appends of batches that no client has sent: copies of another log, and markers that no coordinator will
// write.
//
// The log is loaded. A function that may block needs the io_lock too, and releases the lock for its file
// work.
#ifndef KRAFT_SERVER_PARTITION_WRITE_H
#define KRAFT_SERVER_PARTITION_WRITE_H

#include "core/server/partition/partition.h"

// Checks that the replica may still append `batches`, and appends them. Returns an ERR_ code.
typedef int partition_append_step(void *data, struct slice batches, struct errmsg *why);
// Calls `step` with as much as the active segment takes at a time, until one fails. Blocks.
int partition_append_in_steps_locked(struct partition *p, struct slice batches, time_ms now,
                                     partition_append_step *step, void *data, struct errmsg *why);

// Appends batches that have their offsets as the leader, and stamps its epoch on them in place. The caller
// asks for the flush.
int partition_lead_batches_locked(struct partition *p, struct slice batches, time_ms now,
                                  struct wake_list *wl, struct errmsg *why);

// Appends a marker as the leader, if `recheck` still agrees after the file work. Blocks.
int partition_append_marker_locked(struct partition *p, const struct txn_marker *marker, time_ms now,
                                   partition_recheck *recheck, void *data, struct wake_list *wl,
                                   struct errmsg *why);

#endif
