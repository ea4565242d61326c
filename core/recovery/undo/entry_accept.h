// SPDX-License-Identifier: Apache-2.0
// The requests that accept an entry of the history (entries.h). None of them can hit anything else.
#ifndef KRAFT_RECOVERY_UNDO_ENTRY_ACCEPT_H
#define KRAFT_RECOVERY_UNDO_ENTRY_ACCEPT_H

#include "core/recovery/undo/entries.h"

struct accept_step {
    broker_id broker; // -1: any, which passes it on to the active controller
    int16_t api;      // AlterHistory, ManageSetAside, ConfirmRestores or ConfirmLosses
    const void *request;
};

// Send them in order, and stop at the first that fails: the entry then stays, with what is left of it.
struct accept_step *entry_accept_steps(const struct entry *e, const struct entry_facts *facts,
                                       struct arena *arena, int32_t *count);
// For a stored event: the request that only asks whether it could be accepted.
struct accept_step *entry_accept_trial(const struct entry *e, struct arena *arena);

enum accept_outcome { ACCEPT_DONE, ACCEPT_AGAIN, ACCEPT_FAILED };

struct accept_failure {
    int16_t error;        // an enum kafka_error
    struct slice message; // may be null; borrows from the response
};

// Judges the response to a step. After ACCEPT_AGAIN, send the same request again.
enum accept_outcome entry_accept_judge(const struct accept_step *step, const void *response,
                                       struct accept_failure *failure);

#endif
