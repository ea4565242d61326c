// SPDX-License-Identifier: Apache-2.0
// The share coordinator's state machine: what one partition of __share_group_state answers (KIP-932).
#ifndef KRAFT_SHARE_STATE_SHARD_H
#define KRAFT_SHARE_STATE_SHARD_H

#include "core/shard/shard.h"
#include "core/share/state.h"

#define SHARE_STATE_BATCHES_MAX                                                                              \
    500000 // of one share partition, so that its snapshot fits a batch of the journal

extern const struct shard_type share_shard_type;

// One step; returns an enum kafka_error. A refused step changes nothing. `state` is taken and given as
// enum share_state_op says, and batches that it gives are in the call's arena. A write gives the number of
// stored batches, without the batches: its cost grows with that number.
int16_t share_state_run(struct shard *s, struct shard_call *call, enum share_state_op op,
                        const struct share_key *key, struct share_state *state);

#endif
