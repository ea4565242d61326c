// SPDX-License-Identifier: Apache-2.0
// The problems that follow from the metadata alone.
#ifndef KRAFT_HEALTH_IMAGE_PROBLEMS_H
#define KRAFT_HEALTH_IMAGE_PROBLEMS_H

#include "core/base/broker_list.h"
#include "core/health/down_nodes.h"
#include "core/health/problems.h"
#include "core/metadata/image.h"

// `file_min_isr`: min.insync.replicas where the metadata has none. `voters`: empty if they are not known.
// Visits every partition.
void problems_of_image(struct problems *list, const struct image *image, int32_t file_min_isr,
                       struct broker_list voters);
struct missing_replicas missing_replicas_of_image(const struct image *image);
// Lists the under-replicated partitions that problems_of_image leaves out for the maintenance of that broker.
void problems_of_lagging_maintenance(struct problems *list, const struct image *image, broker_id id);

static inline bool is_under_replicated(const struct image_partition *p) // a move's new replicas do not count
{
    return p->isr_count < p->replicas_count - p->adding_count;
}

#endif
