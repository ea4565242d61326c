// SPDX-License-Identifier: Apache-2.0
// The operator of a mirror plan, as mirror.c and mirror_reversal.c share it.
#ifndef KRAFT_SIM_MIRROR_OPERATOR_H
#define KRAFT_SIM_MIRROR_OPERATOR_H

#include "core/metadata/mirror/mirror_switches.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/runner/runner.h"

enum goal {
    GOAL_NONE,
    GOAL_CREATED, // on the site that does not have the newest mirror
    GOAL_PAUSED,  // and that for the step's time
    GOAL_RESUMED,
    GOAL_FENCED, // the source has a failback mirror, and its leaders have committed all that they took
    GOAL_PROMOTED,
    GOAL_CUT,      // no partition of the failback waits any more
    GOAL_DELETED,  // the promoted mirror
    GOAL_REVERSED, // or undone, if the step interrupts that
    GOAL_DRILLED,  // and that for the step's time
    GOAL_DISCARDED,
    GOAL_FORCED, // if the step says so
};

// One attempt after the other, until the roles are swapped.
struct reversal {
    unsigned attempts;
    int64_t id, last_id; // of the attempt's switch, or -1; of the standby's switch before
    uint64_t begun_ms;
    bool told;           // the source has had its half
    bool forces_source;  // and is to be promoted
    bool in_waves;       // a switch of one topic has come first
    bool swapped;        // the old source follows
    char source_name[8]; // of its mirror before
};

struct operator_state {
    struct sim_mirror shared; // first member
    struct run *sites[2];
    size_t next;                    // index of the event to look at after this step
    const struct plan_event *step;  // NULL between steps
    const enum goal *goal;          // of it
    struct sim *copy, *source;      // when the step began; before the first mirror, as after a promotion
    unsigned mirrors;               // created so far
    uint64_t since_ms, asked_ms[2]; // of the goal; on each site
    struct reversal reversal;
    bool source_was_forced; // such a request may take effect much later
    int64_t promoted_id;    // of the mirror that the last step has promoted; 0 none
    char open[160];         // answer of run_mirror_open
};

// mirror.c
int operator_state_of(const struct sim *s); // of the site's newest mirror; -1 none
// Sends the request unless it has just done so. Always false, for a goal that is not reached.
bool operator_ask(struct operator_state *o, struct sim *s, enum mirror_action action);
bool operator_force(struct operator_state *o, struct sim *s); // the same
bool operator_cannot_catch_up(struct sim *s);
// A group with members gets no offsets, so a planned switch waits until those of the last era have timed out.
bool operator_awaits_workers(struct sim *copy);
// Whether the old source has adopted all that was copied from it, and either rests or has been cut.
// Deletes the topic that keeps the copy from catching up. Beyond the promises, it promotes by force instead.
bool operator_clear_the_way(struct operator_state *o);
bool operator_has_adopted(struct sim *copy, enum mirror_mode mode);

// mirror_reversal.c
struct mirror_switch operator_switch_of(const struct sim *s);
void operator_begin_reversal(struct operator_state *o);
bool operator_reverse(struct operator_state *o); // true once the step is through

#endif
