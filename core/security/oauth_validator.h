// SPDX-License-Identifier: Apache-2.0
// Decides whether a listener accepts a bearer token, and for whom (KIP-255, KIP-768).
#ifndef KRAFT_SECURITY_OAUTH_VALIDATOR_H
#define KRAFT_SECURITY_OAUTH_VALIDATOR_H

#include "core/security/oauth_source.h"

struct oauth_validator {
    struct oauth_source *keys; // the signing keys, one on each line; NULL: unsecured tokens only
    const char *issuer;        // NULL: not checked
    const char *audiences;     // separated by commas; NULL: not checked
    const char *subject_claim; // names the user
    const char *scope_claim;   // of unsecured tokens
    const char *scopes;        // that an unsecured token needs, separated by spaces; may be NULL
    int64_t skew_ms;           // tolerated difference from the issuer's clock
};

struct oauth_verdict {
    const char *refusal;  // the reason, for the log; NULL if the token is valid
    const char *status;   // the JSON that a refused client gets (RFC 7628)
    struct slice subject; // of a valid token
    time_ms expires;      // of a valid token
};

// The owner refreshes and closes `keys`. ERR_INVALID.
int oauth_validator_init(struct oauth_validator *v, const struct sasl_config *c, struct errmsg *msg);
// False until the first key set has arrived. Any thread.
static inline bool oauth_validator_is_ready(const struct oauth_validator *v)
{
    return !v->keys || v->keys->loaded;
}
// Any thread; does not block. The verdict's texts are constant or in the arena.
struct oauth_verdict oauth_validate(const struct oauth_validator *v, struct slice token, time_ms now,
                                    struct arena *arena);

#endif
