// SPDX-License-Identifier: Apache-2.0
// The bearer token of a node or tool that logs in with OAUTHBEARER.
#ifndef KRAFT_SECURITY_OAUTH_CLIENT_H
#define KRAFT_SECURITY_OAUTH_CLIENT_H

#include "core/security/oauth_source.h"

// Opens the source of tokens: a file, or a provider that takes client credentials. *out is NULL if the JAAS
// entry describes an unsecured token instead. ERR_INVALID.
int oauth_client_open(const struct sasl_config *c, struct oauth_source **out, struct errmsg *msg);
// The first message of a login (RFC 7628), in the arena. Null while the source has no token.
struct slice oauth_client_message(struct oauth_source *tokens, const struct jaas_entry *jaas, time_ms now,
                                  struct arena *arena);

#endif
