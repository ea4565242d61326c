// SPDX-License-Identifier: Apache-2.0
// What a broker reports about the share partitions that it leads, for metrics and tools.
#ifndef KRAFT_SERVER_SHARE_FIGURES_H
#define KRAFT_SERVER_SHARE_FIGURES_H

#include "core/base/arena.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/share/counters.h"

struct broker;

// A share partition that is loaded here. One that no member fetches from is unloaded after a while.
struct share_partition_figures {
    struct slice group;
    struct uuid topic_id;
    partition_id partition;
    log_offset start_offset;       // everything below it is finished
    int64_t lag;                   // unfinished offsets below the high watermark
    int64_t read_per_hour;         // offsets that get finished; -1 unknown
    int64_t window;                // offsets in use from the start offset on
    int32_t window_max;            // share.partition.max.record.locks
    int64_t acquired;              // records that members hold
    int64_t archiving;             // records that wait for their dead letter
    int16_t dead_letter_error;     // why the last attempt to write them failed; KE_NONE
    log_offset oldest_offset;      // the lowest offset that a member holds; -1 none
    struct slice oldest_member;    // its holder; empty if there is none or its session has ended
    int16_t oldest_delivery_count; // its delivery count
    int64_t oldest_lock_left_ms;   // until its lock expires
    log_offset stuck_offset; // the lowest that keeps failing, with no delivery limit to end that; -1 none
    int16_t stuck_delivery_count;   // its delivery count
    struct share_counters counters; // since it was loaded
};

struct share_figures {
    struct share_partition_figures *partitions; // in no particular order
    size_t partitions_count;
    int64_t sessions;               // open share sessions
    struct share_counters counters; // of the whole broker, since it started
};

// Takes each share partition's lock, so call it on a pool. Any thread. The result lives in `arena`.
struct share_figures share_figures_collect(struct broker *b, struct arena *arena);

#endif
