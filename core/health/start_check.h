// SPDX-License-Identifier: Apache-2.0
// How a server learns from its program whether the next start would fail.
#ifndef KRAFT_HEALTH_START_CHECK_H
#define KRAFT_HEALTH_START_CHECK_H

#include <stdbool.h>

#include "core/base/err.h"

struct start_check {
    // Gives the last result: true, and the reason. Any thread; does not block.
    bool (*fails)(struct start_check *c, struct errmsg *why);
};

#endif
