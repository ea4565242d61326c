// SPDX-License-Identifier: Apache-2.0
// Makes one state of those that have the same future. That keeps the search finite.
#ifndef KRAFT_TEST_SEARCH_REDUCTION_H
#define KRAFT_TEST_SEARCH_REDUCTION_H

#include "tests/unit/core/search/state.h"

// Clears what no step can depend on any more, and numbers the remaining leader epochs from 0.
void reduction_apply(struct state *s);
// A hash of a reduced state, which is the same however its brokers are numbered. The search takes states
// with one fingerprint for equal. Among five million states, two differing ones have the same in about one
// search of a million.
uint64_t reduction_fingerprint(const struct state *s);

#endif
