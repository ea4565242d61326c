// SPDX-License-Identifier: Apache-2.0
// Chooses which of a broker's advertised listeners another node connects to. Callers decide when to retry.
#ifndef KRAFT_SERVER_BROKER_ENDPOINT_H
#define KRAFT_SERVER_BROKER_ENDPOINT_H

#include "core/metadata/image.h"
#include "core/server/link/peer_line.h"

enum endpoint_use {
    ENDPOINT_FOR_REQUESTS, // the connection carries this node's identity
    ENDPOINT_FOR_PROBE,    // any PLAINTEXT listener will do as well; the caller dials it without credentials
};

// Returns the inter-broker listener of `broker`, or NULL if it advertises none that fits `security` (NULL:
// plaintext). A controller may not know that listener's name. Every listener with its own protocol is then a
// candidate, unless a wrong guess would send a password in clear.
// The search starts at *cursor and leaves it at the result: add 1 to get the next candidate. `cursor` may be
// NULL. The result lives as long as the image.
const struct image_endpoint *broker_endpoint(const struct image_broker *broker,
                                             const struct dial_security *security, enum endpoint_use use,
                                             uint32_t *cursor);
// peer_line_dial to an endpoint.
void broker_endpoint_dial(struct peer_line *line, const struct image_endpoint *endpoint);

#endif
