// SPDX-License-Identifier: Apache-2.0
// The one rule that places connections and fetchers: on the loop that has the fewest. Any thread.
#ifndef KRAFT_BASE_LOOP_PLACEMENT_H
#define KRAFT_BASE_LOOP_PLACEMENT_H

#include "core/base/node.h"

// Returns the index of that loop, which has one more user until loop_release.
static inline unsigned loop_claim(struct node_loop *const *loops, unsigned count)
{
    unsigned least = 0;
    for (unsigned i = 1; i < count; i++)
        if (atomic_load(node_loop_users(loops[i])) < atomic_load(node_loop_users(loops[least])))
            least = i;
    (void)atomic_fetch_add(node_loop_users(loops[least]), 1);
    return least;
}

static inline void loop_release(struct node_loop *loop)
{
    (void)atomic_fetch_sub(node_loop_users(loop), 1);
}

#endif
