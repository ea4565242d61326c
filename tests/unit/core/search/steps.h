// SPDX-License-Identifier: Apache-2.0
// Everything that can happen next in a state.
#ifndef KRAFT_TEST_SEARCH_STEPS_H
#define KRAFT_TEST_SEARCH_STEPS_H

#include <stdarg.h>

#include "tests/unit/core/search/state.h"

// `next` is not reduced yet. `format` and `args` tell the step in words, as for vprintf.
typedef void step_fn(void *data, const struct state *next, const char *format, va_list args);

// Calls `take` for each step that stays within the bound.
void steps_each(const struct state *s, step_fn *take, void *data);

#endif
