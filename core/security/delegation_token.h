// SPDX-License-Identifier: Apache-2.0
// Delegation tokens (KIP-48): their settings, and the secrets that a node derives from a token's id.
//
// The metadata holds no secret. A token's HMAC is HMAC-SHA-512(secret key, id). Its holder logs in by SCRAM,
// with the id as the name and the HMAC's base64 text as the password.
#ifndef KRAFT_SECURITY_DELEGATION_TOKEN_H
#define KRAFT_SECURITY_DELEGATION_TOKEN_H

#include "core/config/values.h"
#include "core/metadata/image.h"
#include "core/security/scram.h"

#define TOKEN_HMAC_BYTES 64

struct token_settings {
    struct slice secret;       // delegation.token.secret.key; empty: tokens are off
    int64_t max_lifetime_ms;   // delegation.token.max.lifetime.ms
    int64_t renewal_ms;        // delegation.token.expiry.time.ms
    int64_t check_interval_ms; // delegation.token.expiry.check.interval.ms
};
struct token_settings token_settings_of(const struct config_values *values); // borrows the secret

static inline time_ms token_end(const struct image_token *t)
{
    return t->expires < t->max ? t->expires : t->max;
}
bool token_is_renewer(const struct image_token *t, struct slice principal); // or its owner
// Splits "User:name" at the first colon, and returns the name.
struct slice token_split_principal(struct slice principal, struct slice *type);

bool token_compute_hmac(struct slice secret, struct slice id, uint8_t out[TOKEN_HMAC_BYTES]);
// The results of the next two live as long as the token. They are null if OpenSSL fails.
struct slice token_hmac(const struct image_token *t, struct slice secret);
// The salt is the id. The first call takes milliseconds; without `may_derive`, it returns NULL instead.
const struct scram_keys *token_scram_keys(const struct image_token *t, struct slice secret,
                                          enum scram_mechanism mechanism, bool may_derive);

#endif
