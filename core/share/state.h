// SPDX-License-Identifier: Apache-2.0
// What the share coordinator stores about a share partition, and the operations on it.
#ifndef KRAFT_SHARE_STATE_H
#define KRAFT_SHARE_STATE_H

#include "core/base/slice.h"
#include "core/base/uuid.h"
#include "core/share/state_batch.h"

#define SHARE_UNSET (-1) // an offset, epoch or count that is not known, or that a write leaves as it is

// A share partition: one partition as one group sees it.
struct share_key {
    struct slice group;
    struct uuid topic_id;
    partition_id partition;
};

struct share_state {
    int32_t state_epoch;       // rises whenever the group coordinator initializes the state
    leader_epoch leader_epoch; // of the partition's newest leader that has read the state
    log_offset start;          // everything below it is finished
    int32_t complete;          // finished offsets from `start` on
    int32_t batches_count;
    const struct share_batch *batches; // ascending and disjoint, possibly with gaps
};

// Each takes and gives the fields of struct share_state that its comment names. Any of them can fail with
// UNKNOWN_TOPIC_OR_PARTITION if the coordinator's metadata lacks the partition.
enum share_state_op {
    // Takes state_epoch and start, which may be SHARE_UNSET, and drops all batches. FENCED_STATE_EPOCH: the
    // stored epoch is higher.
    SHARE_STATE_INITIALIZE,
    // Takes leader_epoch and stores it, which fences older leaders. Gives state_epoch, start and batches.
    // FENCED_LEADER_EPOCH; INVALID_REQUEST: not initialized; COORDINATOR_LOAD_IN_PROGRESS: the start depends
    // on a mirror's cut or promotion that is not fully known yet.
    SHARE_STATE_READ,
    // Takes everything. The start offset never falls. FENCED_LEADER_EPOCH; FENCED_STATE_EPOCH;
    // INVALID_REQUEST: not initialized.
    SHARE_STATE_WRITE,
    // Takes nothing. Succeeds if there is no state.
    SHARE_STATE_DELETE,
    // Gives all but the batches. Without state, start and complete are SHARE_UNSET and the epochs 0.
    // It also gives the state of a deleted topic, while that waits to be kept for an undo.
    SHARE_STATE_SUMMARIZE,
    SHARE_STATE_OPS
};

#endif
