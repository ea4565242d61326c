// SPDX-License-Identifier: Apache-2.0
// Brings producer state forward with batches from the store.
#ifndef KRAFT_STORAGE_TIER_PRODUCER_REPLAY_H
#define KRAFT_STORAGE_TIER_PRODUCER_REPLAY_H

#include "storage/format/producer_state.h"
#include "storage/tier/manifest.h"

// Applies the head's batches that begin in [from, to) to `states`. Blocks. The errors are those of footer.h.
int remote_producers_replay(struct object_store *s, const struct remote_head *head, partition_id partition,
                            log_offset from, log_offset to, struct producer_states *states,
                            struct errmsg *msg);

#endif
