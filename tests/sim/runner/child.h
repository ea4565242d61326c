// SPDX-License-Identifier: Apache-2.0
// Runs of plans in processes of their own: whatever a run does to its process is an outcome, not an end.
#ifndef KRAFT_SIM_CHILD_H
#define KRAFT_SIM_CHILD_H

#include "tests/sim/runner/runner.h"

#define CHILD_ERRORS_BYTES 16384 // of what a child says on stderr that are kept: the end

// A run in a child, as its parent sees it.
struct child {
    struct plan plan;                // a copy
    struct run_report *report;       // shared with the child
    int pid;                         // of it; 0: it has ended
    int fd;                          // its stderr; -1: at its end
    uint64_t started_ms;             // monotonic time of the parent
    uint64_t took_ms;                // when it has ended
    int status;                      // as waitpid gives it
    bool killed;                     // by the parent, since it took too long
    char errors[CHILD_ERRORS_BYTES]; // end of its stderr, NUL-terminated
    size_t errors_len;               // of it
};

struct child_opts {
    bool keep_lines;      // the last lines of the trace
    bool trace_to_stdout; // all of it
    // A run that this one must be, to the byte of the trace, wherever its memory lies and whatever was there
    // before; NULL: none.
    const struct run_report *same_as;
    // What runs the plan; NULL: run_plan. Tests of shrinker and reports put something simple here.
    void (*run)(const struct plan *p, FILE *trace, struct run_report *report);
};

struct child *child_start(const struct plan *p, const struct child_opts *o); // freed by child_free
// Waits at most `wait_ms` for something of these children (NULLs are skipped); true: one of them has ended
// since (its pid is 0).
bool child_poll(struct child *const *children, unsigned count, int wait_ms);
void child_wait(struct child *c); // to its end
void child_free(struct child *c);

// Of an ended child. What failed: name of a checker, or "no-crash" (assertion, signal), "sanitizer",
// "no-endless-loop"; NULL: nothing did. The reason is in the child.
const char *child_failure(const struct child *c);
const char *child_reason(const struct child *c);
// Do two failures look like one bug: the same checker, for crashes the same place.
bool child_same_failure(const struct child *a, const struct child *b);
// Seed, step, time, checker, reason, the last lines and how to repeat it. `how`: options for the same run.
void child_print_failure(const struct child *c, const char *how, FILE *to);
// The child's run, once more, with its last lines kept. It must be the same run: else it fails as "same-run"
// where it parts from the first one, or in a way of its own.
struct child *child_again(const struct child *c, const struct child_opts *o);
bool child_same_run(const struct child *first, const struct child *again);

uint64_t child_clock_ms(void); // the parent's monotonic clock

#endif
