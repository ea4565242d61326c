// SPDX-License-Identifier: Apache-2.0
// What keeps a leader from serving its clients although the metadata shows nothing wrong. Any thread.
#ifndef KRAFT_SERVER_PARTITION_OUTAGES_H
#define KRAFT_SERVER_PARTITION_OUTAGES_H

#include "core/base/arena.h"
#include "core/server/partition/partition.h"

// Only what has outlasted OUTAGE_GRACE_US.
struct leader_outages {
    const char *refusal;      // why it serves nobody; NULL: it serves
    int coordinator_err;      // the ERR_ code with which its coordinator fails to load it, or 0
    log_offset remote;        // that cannot be read from the object store; -1 none
    log_offset transaction;   // the first offset of one that has outlived every timeout; -1 none
    struct slice share_group; // whose members get nothing, because it has no state; null: none
};

// Call it every few seconds, since it also takes the time of what it finds. It finds nothing while the
// partition's lock is busy for long. `transaction_ms_max`: transaction.max.timeout.ms.
struct leader_outages partition_review_outages(struct partition *p, int64_t transaction_ms_max,
                                               struct arena *arena);

void partition_forget_outages(struct partition *p); // under its lock, or with the last reference

// The outcome of a coordinator's load: 0 or an ERR_ code.
void partition_note_coordinator_load(struct partition *p, int err);
// The share coordinator has answered that it has state of this group, or that it has none.
void partition_note_share_state(struct partition *p, struct slice group, bool missing);
// A reader of this offset got records from the object store, or cannot get them.
void partition_note_remote_read_locked(struct partition *p, log_offset offset, bool failed);

#endif
