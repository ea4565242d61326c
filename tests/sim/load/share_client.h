// SPDX-License-Identifier: Apache-2.0
// What the workers and the dispatcher of the share group have in common: one request at a time.
#ifndef KRAFT_SIM_SHARE_CLIENT_H
#define KRAFT_SIM_SHARE_CLIENT_H

#include "core/protocol/gen/errors.h"
#include "tests/sim/load/load_priv.h"
#include "tests/sim/share.h"

typedef void share_answered(void *state, const void *answer); // NULL: no answer will come

struct share_client {
    struct client *client;    // whose
    int coordinator;          // node index of the group coordinator; -1: unknown
    share_answered *answered; // of the request in flight; NULL: none
};

// Fills in the timeout and the callback of `q`.
void share_client_ask(struct share_client *s, struct wire_request q, share_answered *answered);
// The same for the coordinator. If that must be looked up first, the caller asks again in a later tick.
void share_client_ask_coordinator(struct share_client *s, struct wire_request q, share_answered *answered);
void share_client_note(struct share_client *s, struct sim_share event);
uint64_t share_value_of(struct slice value);

#endif
