// SPDX-License-Identifier: Apache-2.0
// Tells in words how the search has reached a state.
#ifndef KRAFT_TEST_SEARCH_TRACE_H
#define KRAFT_TEST_SEARCH_TRACE_H

#include "tests/unit/core/search/search.h"

// Prints each step from the initial state to `last`, with what it changes.
void trace_print(const struct visit *last);

#endif
