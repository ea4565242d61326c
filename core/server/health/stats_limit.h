// SPDX-License-Identifier: Apache-2.0
// Bounds how many requests for a broker's figures wait for its loops and pools at once.
#ifndef KRAFT_SERVER_STATS_LIMIT_H
#define KRAFT_SERVER_STATS_LIMIT_H

#include "core/server/broker/broker.h"

// Counts a collection as in progress until broker_stats_end. False: `limit` of them already are.
static inline bool broker_stats_begin(struct broker *b, int limit)
{
    if (b->stats_collections >= limit)
        return false;
    b->stats_collections++;
    return true;
}

static inline void broker_stats_end(struct broker *b)
{
    b->stats_collections--;
}

#endif
