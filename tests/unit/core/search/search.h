// SPDX-License-Identifier: Apache-2.0
// The breadth-first search over all states within the bound.
#ifndef KRAFT_TEST_SEARCH_SEARCH_H
#define KRAFT_TEST_SEARCH_SEARCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A state that the search has reached. The state itself is kept only until its steps are taken.
struct visit {
    uint64_t fingerprint;
    const struct visit *from; // on a shortest way; NULL for the initial state
};

enum search_end {
    SEARCH_COMPLETE,  // no step leads to a new state
    SEARCH_LAST_STEP, // the bound allows no more steps
    SEARCH_VIOLATION, // of a property
    SEARCH_TOO_LARGE, // the bound has more than SEARCH_STATES_MAX states
};

#define SEARCH_STATES_MAX 6000000 // which need about 1.5 GB

struct search_result {
    enum search_end end;
    size_t states;
    size_t excused_losses;    // states from which the search did not go on
    int steps;                // of the longest way
    const char *violation;    // in words
    const struct visit *last; // the state that has it; lasts as long as the process
};

struct search_result search_run(void);

#endif
