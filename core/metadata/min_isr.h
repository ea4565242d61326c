// SPDX-License-Identifier: Apache-2.0
// The effective min.insync.replicas of a partition, for its leader, the controller and all who report on it.
//
// It is the configured value, but at most the number of replicas. Those that a move is adding do not count
// until the move completes, so the minimum stays what it was before the move. They do count:
// - under a leader of an earlier release or of Apache Kafka, because that leader counts them;
// - while there are eligible leader replicas. These must hold every committed record, and a controller that
//   counts all replicas may have chosen them.
//
// Both conditions change only with a record of the partition. So a leader never commits beside an eligible
// replica, whichever release wrote that record, and nothing has to happen when the last node is upgraded.
#ifndef KRAFT_METADATA_MIN_ISR_H
#define KRAFT_METADATA_MIN_ISR_H

#include <stdint.h>

struct image;
struct image_partition;

// The number of replicas that do not count, from the leader's id and the lengths of two lists.
int32_t min_isr_uncounted(const struct image *image, int32_t leader, int32_t adding_count, int32_t elr_count);

static inline int32_t min_isr_effective(int32_t configured, int32_t replicas, int32_t uncounted)
{
    int32_t counted = uncounted > 0 && uncounted < replicas ? replicas - uncounted : replicas;
    return configured < counted ? configured : counted;
}

// The same two, for a partition of the image.
int32_t min_isr_uncounted_of(const struct image *image, const struct image_partition *p);
int32_t min_isr_effective_of(const struct image *image, const struct image_partition *p, int32_t configured);

#endif
