// SPDX-License-Identifier: Apache-2.0
// Asks the leaders of partitions for their high watermarks, from which the lag of share groups is computed,
// or for their log starts, by which offsets expire.
#ifndef KRAFT_SERVER_COORDINATOR_END_OFFSETS_H
#define KRAFT_SERVER_COORDINATOR_END_OFFSETS_H

#include "core/server/link/broker_calls.h"

// Of one data loop.
struct end_offsets {
    struct broker_calls calls;       // ListOffsets
    struct broker_calls epoch_calls; // OffsetForLeaderEpoch, for lost_offsets.h
    struct node_task stop;
};

extern const struct broker_api end_offsets_api;

struct end_offset {
    struct uuid topic_id;
    partition_id partition;
    log_offset offset; // out; -1 if the leader did not give it
};

struct end_offset_lookup {
    struct end_offset *items; // in any order; a partition may be named many times
    int32_t count;
    bool wants_starts; // instead of the high watermarks
    void (*done)(
        struct end_offset_lookup *lookup); // once, in bounded time; possibly inside end_offsets_look_up
    int32_t outstanding;                   // private
    struct wanted *sorted;                 // private
};

// One attempt, on `loop`. `arena` must live until `done`.
void end_offsets_look_up(struct broker_loop *loop, struct end_offset_lookup *lookup, struct arena *arena);

#endif
