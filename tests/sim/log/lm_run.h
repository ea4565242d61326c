// SPDX-License-Identifier: Apache-2.0
// One seed of the log model: random numbers, the trace of its steps, findings by the name of their checker.
//
// A seed runs in a child process; what it has to say stands in memory that it shares with its parent, so that
// an assertion, a sanitizer's word or a hang is a finding with a seed, a step and a trace as well.
#ifndef KRAFT_TESTS_SIM_LOG_RUN_H
#define KRAFT_TESTS_SIM_LOG_RUN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LM_TRACE_LINES 30  // shown of a failing seed
#define LM_LINE_BYTES 200  // of one of them
#define LM_TEXT_BYTES 2000 // of what a checker says

// What a child tells its parent.
struct lm_told {
    char checker[64];                          // the finding; "" none
    char text[LM_TEXT_BYTES];                  // what was seen and what was expected
    char trace[LM_TRACE_LINES][LM_LINE_BYTES]; // ring of steps
    uint64_t lines;                            // steps noted so far
    uint64_t step;                             // of the seed
    uint64_t faults;                           // calls of the disk that failed
    uint64_t stops;                            // times that the process or the machine stopped
};
struct lm_run {
    uint64_t seed;        // of this run
    uint64_t rng;         // state of lm_random
    bool verbose;         // every step is printed
    struct lm_told *told; // shared with the parent
};

// One kind of run.
struct lm_model {
    const char *name;             // as in --model
    void (*run)(struct lm_run *); // returns where all is well
};

uint64_t lm_random(struct lm_run *r, uint64_t below); // 0 .. below - 1
static inline bool lm_one_in(struct lm_run *r, uint64_t n)
{
    return lm_random(r, n) == 0;
}

// Notes a step of the trace.
void lm_note(struct lm_run *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
// Adds to the newest step what came of it.
void lm_outcome(struct lm_run *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void lm_fail(struct lm_run *r, const char *checker, const char *fmt, ...)
    __attribute__((noreturn, format(printf, 3, 4)));
#define LM_CHECK(r, checker, cond, ...)                                                                      \
    do {                                                                                                     \
        if (!(cond))                                                                                         \
            lm_fail(r, checker, __VA_ARGS__);                                                                \
    } while (0)

// Blocks of the rooms' allocator that are in use.
void lm_count_memory(void);
long lm_blocks(void);

extern const struct lm_model lm_log, lm_log_turns, lm_log_rot, lm_log_lost, lm_log_markers, lm_log_flushes,
    lm_log_journal, lm_log_synced, lm_files, lm_files_turns, lm_files_reads;
extern const struct lm_model *const lm_models[]; // of this program, in order; the last one is NULL

#endif
