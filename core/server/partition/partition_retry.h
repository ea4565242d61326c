// SPDX-License-Identifier: Apache-2.0
// Tells a producer's retry from the batch of a namesake: a producer to which another cluster gave the same
// id.
//
// Namesakes exist in a restored copy, and on either site of a mirror. There a batch with a known
// sequence counts as a retry only if it has the stored records.
#ifndef KRAFT_SERVER_PARTITION_RETRY_H
#define KRAFT_SERVER_PARTITION_RETRY_H

#include "storage/format/producer_state.h"

struct partition;

// A producer that comes over from the other site also writes to topics that were never mirrored.
bool partition_is_on_mirror_site(const struct partition *p);
// `dup` is the stored batch with the sequence of `batch`.
bool partition_may_be_namesake_locked(const struct partition *p, const uint8_t *batch,
                                      const struct producer_duplicate *dup);
// Reads the log if it may be a namesake's.
bool partition_is_retry_locked(struct partition *p, const uint8_t *batch,
                               const struct producer_duplicate *dup);

#endif
