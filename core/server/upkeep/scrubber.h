// SPDX-License-Identifier: Apache-2.0
// The scrubber: reads the closed segments of this broker's replicas in the background to find damage.
#ifndef KRAFT_SERVER_SCRUBBER_H
#define KRAFT_SERVER_SCRUBBER_H

#include <stdbool.h>
#include "core/base/types.h"

struct node_job;
struct replica_manager;
struct scrubber;

#define SCRUBBER_REQUESTS_MAX 8 // jobs of scrubber_submit that wait or run

struct scrubber_stats {
    int64_t bytes;     // checked since the broker started
    int64_t passes;    // completed since then
    int64_t errors;    // replicas that could not be read since then
    double progress;   // of the current pass by bytes, 0 to 1; 1 between passes
    time_ms completed; // end of the last pass, also from before a restart; 0 none or not known yet
};

struct scrubber *scrubber_create(struct replica_manager *m);
// On the first data loop. No thread starts until the broker has a replica.
void scrubber_start(struct scrubber *s);
// Saves the position. After the loops and pools have ended, before the logs close.
void scrubber_destroy(struct scrubber *s);

struct scrubber_stats scrubber_stats(struct scrubber *s);
// Runs a requested check on the scrubber's one thread, between its own steps. False: too many are waiting.
// After true, the job's `done` must call scrubber_release.
bool scrubber_submit(struct scrubber *s, struct node_job *job);
void scrubber_release(struct scrubber *s);

#endif
