// SPDX-License-Identifier: Apache-2.0
// The numbers and booleans of YAML 1.1 and 1.2. The key's type decides whether a scalar is read as one.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_SCALARS_H
#define KRAFT_TOOLS_ADMIN_APPLY_SCALARS_H

#include "core/base/arena.h"

// true, yes, y and on, or false, no, n and off, in any case. False for other text.
bool scalar_boolean(const char *text, bool *out);

// Spells 604_800_000, 6.048e+08 and 0x240c8400 as 604800000, without rounding. A fraction, and what 64 bits
// cannot hold, only lose their underscores. NULL for other text, and for forms that people mean otherwise
// than YAML does: 1:30:00, which is 5400, and 86.000, which is 86.
const char *scalar_number(const char *text, struct arena *arena);
// Whether the two versions of YAML give an integer different values, as they do for 010.
bool scalar_may_be_octal(const char *text);

#endif
