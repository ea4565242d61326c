// SPDX-License-Identifier: Apache-2.0
// Local retention: a replica of a tiered partition gives up the segments that the store has.
#ifndef KRAFT_SERVER_LOCAL_RETENTION_H
#define KRAFT_SERVER_LOCAL_RETENTION_H

#include "core/server/partition/partition.h"

// Rolls an overdue active segment, and hands the partition to the tier resyncer if segments have expired.
// Does nothing unless it is tiered. Blocks on the disk: call it on a pool, with no lock held.
void local_retention_run(struct partition *p, struct wake_list *wl);
// Has a tiered topic from a backup give up its present segments once they are uploaded. It does no I/O.
void local_retention_yield(struct partition *p, struct wake_list *wl);

// For the tier resyncer. Moves the local start past expired segments whose objects are in the store; the next
// retention step removes them. Errors are those of remote_object_ensure, and some may be *dropped even then.
int local_retention_release(struct partition *p, bool *dropped, struct errmsg *why);

#endif
