// SPDX-License-Identifier: Apache-2.0
// Appends that a data loop hands to a pool because the log needs new files or a sync first.
//
// A loop has at most one such job for each partition. Batches that arrive meanwhile queue behind it, which
// keeps them in order. The owners of the batches bound that queue: a connection reads no request while it
// waits. A job on a hung disk never ends, so a batch stops waiting at its deadline, or when the replica no
// longer leads.
#ifndef KRAFT_SERVER_DEFERRED_APPEND_H
#define KRAFT_SERVER_DEFERRED_APPEND_H

#include "core/server/broker/data_plane.h"

// Appends the batches that need no file work, and marks the others as deferred. Returns as partition_append.
int deferred_appends_try(struct data_plane *d, struct partition *p, struct append_entry *first,
                         struct wake_list *wl);
// Starts the jobs for what was deferred, once its owners have made the bytes outlive the turn.
void deferred_appends_start(struct data_plane *d);

#endif
