// SPDX-License-Identifier: Apache-2.0
// Samples state that belongs to another loop, by a task that visits the loop and comes back.
#ifndef KRAFT_MONITOR_LOOP_WATCH_H
#define KRAFT_MONITOR_LOOP_WATCH_H

#include "core/server/active/controller_stats.h"
#include "core/server/request/request_stats.h"
#include "raft/quorum.h"

struct monitor;

struct loop_sample {
    mono_us taken; // 0: there is no sample yet
    uint64_t cpu_us;
    log_offset log_end; // of the metadata log; not on data loops

    // The broker loop.
    bool leaving;
    uint64_t metadata_errors;

    // The controller loop.
    const struct image *image; // one reference; NULL while the quorum does not run
    struct quorum_activity activity;
    bool active;
    node_id leader;
    leader_epoch epoch;
    log_offset high_watermark;
};

struct loop_watch {
    struct monitor *monitor;
    struct node_loop *loop;
    struct request_loop *requests; // NULL on the broker loop
    struct request_stats stats;    // of `requests`
    struct node_task task;
    mono_us away_since;      // when the task was posted; 0 when it is back
    struct loop_sample next; // belongs to the task while it is away
    struct loop_sample latest;
    double busy;               // moving average of the loop's share of a processor
    double records_per_second; // moving average of the growth of log_end
};

void loop_watch_create_all(struct monitor *m);
void loop_watch_sample_all(struct monitor *m);
void loop_watch_free_all(struct monitor *m);

#endif
