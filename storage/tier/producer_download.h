// SPDX-License-Identifier: Apache-2.0
// Reads from the store what the producer state of a partition was at one offset.
#ifndef KRAFT_STORAGE_TIER_PRODUCER_DOWNLOAD_H
#define KRAFT_STORAGE_TIER_PRODUCER_DOWNLOAD_H

#include "storage/format/producer_state.h"
#include "storage/tier/manifest.h"

// Fills `out`, which is empty, with the state after the batches below `offset`. That is the start of a batch,
// and at most the head's end. Downloads up to one segment. Blocks. The errors are those of footer.h.
int remote_producers_download(struct object_store *s, const struct remote_head *head, struct uuid topic,
                              partition_id partition, log_offset offset, struct producer_states *out,
                              struct errmsg *msg);

#endif
