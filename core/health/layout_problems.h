// SPDX-License-Identifier: Apache-2.0
// The problems in how the nodes are set up, which show only when they are compared with each other.
#ifndef KRAFT_HEALTH_LAYOUT_PROBLEMS_H
#define KRAFT_HEALTH_LAYOUT_PROBLEMS_H

#include "core/base/broker_list.h"
#include "core/health/problems.h"
#include "core/metadata/image.h"

// Compares the registrations of the running brokers with each other, and with those of the voters.
void problems_of_registrations(struct problems *list, const struct image *image, struct broker_list voters);

// For each rack, the partitions that would refuse acks=all without it.
struct rack_risk {
    struct rack_risk *next;
    struct slice rack;
    int64_t partitions;
    struct problem_subject first; // of those partitions
};
// NULL if no broker has a rack.
struct rack_risk *rack_risks_create(const struct image *image, struct arena *arena);
// `min_isr` is the partition's effective minimum.
void rack_risks_count(struct rack_risk *risks, const struct image *image, const struct image_topic *t,
                      partition_id index, int32_t min_isr);
// Adds the racks whose loss would stop those writes, or the quorum.
void problems_of_racks(struct problems *list, const struct image *image, const struct rack_risk *risks,
                       struct broker_list voters);

#endif
