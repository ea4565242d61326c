// SPDX-License-Identifier: Apache-2.0
// Many runs, some at a time, and what they add up to.
#ifndef KRAFT_SIM_BATCH_H
#define KRAFT_SIM_BATCH_H

#include "tests/sim/runner/child.h"

#define BATCH_JOBS_MAX 16

struct batch {
    unsigned jobs;          // children at a time
    struct child_opts opts; // of each
    uint64_t until_ms;      // no run is started after it; 0: no end
    bool quiet;             // no line for a run that is well
    bool hashes;            // a line for each run has its hash and nothing that varies
    bool go_on;             // after a failure, too
    uint64_t repeat_every;  // every so many-th run that is well is made twice; 0: none
    uint64_t shrink_ms;     // failing plans are shrunk for so long; 0: not
    const char *out;        // directory of shrunk plans
    char how[512];          // options that repeat these runs but for the seed
    bool (*next)(void *data, struct plan *p, char *name, size_t size); // the next plan; false: none is left
    void *data;                                                        // of it
    // What it came to.
    uint64_t runs, failures, virtual_ms, took_ms, events, steps;  // sums
    uint64_t processor_ms;                                        // used by all children
    uint64_t counts[PLAN_KINDS_COUNT], skipped[PLAN_KINDS_COUNT]; // of events, by kind
    uint64_t met[PLAN_FEATURES_COUNT][PLAN_FEATURES_COUNT];       // runs that had both features
    struct sim_tally tally;                                       // of the runs that passed
    uint64_t runs_unexcused; // of those, the ones that excused no record, transaction or commit
    char first_checker[64];  // of the first failure
    uint64_t first_seed;     // of it
};
void batch_run(struct batch *b);
void batch_print(const struct batch *b, FILE *to); // a few lines
void batch_json(const struct batch *b, FILE *to);  // one object

#endif
