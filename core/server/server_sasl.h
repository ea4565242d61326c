// SPDX-License-Identifier: Apache-2.0
// What the monitor reads of the SASL listeners.
#ifndef KRAFT_SERVER_SERVER_SASL_H
#define KRAFT_SERVER_SERVER_SASL_H

#include "core/security/oauth_source.h"

struct server;

// The key set of config->listeners[listener]; NULL if it has none. Any thread.
struct oauth_source *server_key_set(const struct server *s, uint32_t listener);

#endif
