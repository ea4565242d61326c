// SPDX-License-Identifier: Apache-2.0
// The pauses that docs/prepare/failover.md promises, and the plans that hold a cluster to them.
#ifndef KRAFT_SIM_PLAN_PAUSES_H
#define KRAFT_SIM_PLAN_PAUSES_H

#include "tests/sim/plan/plan.h"

struct pause_fault;

struct pause_promise {
    const char *failure;              // the first cell of its row; NULL: the promise is a sentence
    const char *pause;                // the last cell, or that sentence
    uint32_t pause_ms;                // the bound that stands for these words
    bool timeout;                     // the client's request timeout comes on top
    uint32_t named_ms;                // by then the metadata names another leader; 0: no promise
    unsigned places;                  // of the active controller: a bit for each enum plan_controller_place
    const struct pause_fault *faults; // the ways to cause it
};
extern const struct pause_promise pause_promises[]; // ends with a null `pause`

// A scenario is a promise, one of its faults and one of its places. Consecutive seeds take them in turn.
unsigned plan_pause_scenarios(void);
const struct pause_promise *plan_make_pauses(struct plan *p); // `p` has only its seed

#endif
