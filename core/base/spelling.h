// SPDX-License-Identifier: Apache-2.0
// Finds the known name that a mistyped one probably means.
#ifndef KRAFT_BASE_SPELLING_H
#define KRAFT_BASE_SPELLING_H

#include "core/base/slice.h"

// Set `typed`, zero the rest, and offer every known name.
struct spelling {
    struct slice typed;
    const char *best; // borrowed; NULL while no offer was close
    size_t edits;     // between the two
};

// Returns true if `known` is the new best. It may differ by one edit in four characters, and by at most four.
bool spelling_offer(struct spelling *s, const char *known);

#endif
