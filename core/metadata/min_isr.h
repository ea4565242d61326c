// SPDX-License-Identifier: Apache-2.0
// The effective min.insync.replicas of a partition, for its leader, the controller and all who report on it.
//
// It is the configured value, but at most the number of replicas. Where nobody has configured one, it goes by
// that number: 2 from three replicas on, and otherwise 1. A flat 2 would stop a partition with two replicas
// whenever one of its brokers restarts.
//
// Replicas that a move is adding do not count until the move completes, so the minimum stays what it was
// before the move. They do count:
// - under a leader of Apache Kafka, because that leader counts them;
// - while there are eligible leader replicas. These must hold every committed record, and a controller that
//   counts all replicas may have chosen them.
//
// Both conditions change only with a record of the partition. So a leader never commits beside an eligible
// replica, whichever release wrote that record, and nothing has to happen when the last node is upgraded.
#ifndef KRAFT_METADATA_MIN_ISR_H
#define KRAFT_METADATA_MIN_ISR_H

#include <stdbool.h>
#include <stdint.h>

#define MIN_ISR_BY_FACTOR (-1) // in place of a configured value, where nobody has set one
// Stands for that among the derived configs (core/controller/controller_min_isr.c).
#define MIN_ISR_BY_FACTOR_TEXT "by-factor"

struct image;
struct image_partition;
struct image_topic;

// Whether the cluster has no value, because no file states one and all nodes know this rule.
bool min_isr_goes_by_factor(const struct image *image);
// The topic's own value, or else the cluster's, MIN_ISR_BY_FACTOR, or that of the caller's file.
int32_t min_isr_configured(const struct image *image, const struct image_topic *t, int32_t file);

// What is asked of a partition with so many replicas, even if that is more than it has.
static inline int32_t min_isr_asked(int32_t configured, int32_t replicas)
{
    if (configured != MIN_ISR_BY_FACTOR)
        return configured;
    return replicas >= 3 ? 2 : 1;
}

// Whether `a` asks more than `b` of some partition.
static inline bool min_isr_exceeds(int32_t a, int32_t b)
{
    return min_isr_asked(a, 2) > min_isr_asked(b, 2) || min_isr_asked(a, 3) > min_isr_asked(b, 3);
}

// The number of replicas that do not count, from the leader's id and the lengths of two lists.
int32_t min_isr_uncounted(const struct image *image, int32_t leader, int32_t adding_count, int32_t elr_count);

static inline int32_t min_isr_effective(int32_t configured, int32_t replicas, int32_t uncounted)
{
    int32_t counted = uncounted > 0 && uncounted < replicas ? replicas - uncounted : replicas;
    int32_t asked = min_isr_asked(configured, counted);
    return asked < counted ? asked : counted;
}

// The same two, for a partition of the image.
int32_t min_isr_uncounted_of(const struct image *image, const struct image_partition *p);
int32_t min_isr_effective_of(const struct image *image, const struct image_partition *p, int32_t configured);

#endif
