// SPDX-License-Identifier: Apache-2.0
// Which clients kraft-admin and the console list.
#ifndef KRAFT_PROTOCOL_CLIENT_LISTING_H
#define KRAFT_PROTOCOL_CLIENT_LISTING_H

#include "core/protocol/client_tally.h"

#define CLIENT_REFUSAL_LISTED_MS 600000

// Brokers also report closed connections. Only the sum of their rows tells whether the client has left.
static inline bool client_is_listed(const client_row *sum)
{
    return sum->connections > 0 || !slice_is_null(sum->topic) ||
           (sum->refusals > 0 && sum->last_error_age_ms <= CLIENT_REFUSAL_LISTED_MS);
}

#endif
