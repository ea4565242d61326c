// SPDX-License-Identifier: Apache-2.0
// What must hold in every state.
#ifndef KRAFT_TEST_SEARCH_PROPERTIES_H
#define KRAFT_TEST_SEARCH_PROPERTIES_H

#include "tests/unit/core/search/state.h"

// Whether a leader lacks committed records which no design could have kept, and the controller has said so.
// The properties mean nothing from then on, so the search does not go on from such a state.
bool properties_excuse_loss(const struct state *s);
// A sentence that says which property the state violates, or NULL.
const char *properties_violation(const struct state *s);

#endif
