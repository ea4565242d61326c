// SPDX-License-Identifier: Apache-2.0
// The topics that take most of a disk.
#ifndef KRAFT_HEALTH_LARGEST_TOPICS_H
#define KRAFT_HEALTH_LARGEST_TOPICS_H

#include "core/base/arena.h"

#define LARGEST_TOPICS 3

// Start with {0}. The largest is first, and unused places have 0 bytes.
struct largest_topics {
    struct slice names[LARGEST_TOPICS]; // borrowed
    int64_t bytes[LARGEST_TOPICS];
};

void largest_topics_add(struct largest_topics *top, struct slice name, int64_t bytes);
const char *largest_topics_text(const struct largest_topics *top,
                                struct arena *arena); // "a 2.0 GB, b 1.5 MB"

#endif
