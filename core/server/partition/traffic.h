// SPDX-License-Identifier: Apache-2.0
// Counters per topic. The replicas of a topic share them, so they do not fall when one replica leaves.
#ifndef KRAFT_SERVER_TRAFFIC_H
#define KRAFT_SERVER_TRAFFIC_H

#include "core/base/hmap.h"
#include "core/base/thread_slot.h"
#include "core/server/partition/partition.h"

enum traffic_counter {
    TRAFFIC_BYTES_IN,
    TRAFFIC_RECORDS_IN,
    TRAFFIC_APPENDS, // batches
    TRAFFIC_FAILED_APPENDS,
    TRAFFIC_BYTES_REJECTED,
    TRAFFIC_BYTES_OUT,
    TRAFFIC_FETCHES, // partitions in fetch responses
    TRAFFIC_FAILED_FETCHES,
    TRAFFIC_REPLICATION_IN,
    TRAFFIC_REPLICATION_OUT,
    TRAFFIC_ISR_EXPANDS,
    TRAFFIC_ISR_SHRINKS,  // proposed by this leader
    TRAFFIC_ISR_LAGGING,  // of them, for lag
    TRAFFIC_ISR_DEMOTED,  // of them, for a demotion
    TRAFFIC_ISR_SILENT,   // of them, for silence
    TRAFFIC_ISR_FULL,     // of them, for a full disk
    TRAFFIC_ISR_REMOVALS, // decided by the controller
    TRAFFIC_COUNTERS
};

struct traffic_part {
    _Alignas(CACHE_LINE_BYTES) _Atomic int64_t counters[TRAFFIC_COUNTERS];
};

// Each data loop counts in a part of its own, which it allocates on first use.
struct topic_traffic {
    atomic_uint refs; // the table and the topic's replicas
    unsigned mask;    // the number of parts, a power of two, less one
    struct traffic_part *_Atomic parts[];
};

struct traffic_counts {
    int64_t of[TRAFFIC_COUNTERS];
};

// Any thread.
struct traffic *traffic_create(unsigned loops);
void traffic_free(struct traffic *t);
struct topic_traffic *traffic_acquire(struct traffic *t, struct uuid topic);
void traffic_release(struct topic_traffic *topic); // NULL is allowed
struct traffic_counts traffic_of_topic(const struct topic_traffic *topic);
struct traffic_counts traffic_of_id(struct traffic *t, struct uuid topic);
struct traffic_counts traffic_total(struct traffic *t); // includes topics that are gone

struct traffic_part *traffic__add_part(struct traffic_part *_Atomic *place);

// `p` may be NULL.
static inline void traffic_add(const struct partition *p, enum traffic_counter counter, int64_t n)
{
    struct topic_traffic *topic = p ? partition_hot(p)->traffic : NULL;
    if (!topic || n <= 0)
        return;
    struct traffic_part *_Atomic *place = &topic->parts[thread_slot() & topic->mask];
    struct traffic_part *part = atomic_load_explicit(place, memory_order_acquire);
    if (!part)
        part = traffic__add_part(place);
    atomic_fetch_add_explicit(&part->counters[counter], n, memory_order_relaxed);
}

#endif
