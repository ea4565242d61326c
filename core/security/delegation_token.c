// SPDX-License-Identifier: Apache-2.0
// Reads the settings of delegation tokens, and derives a token's HMAC and SCRAM keys.
#include "core/security/delegation_token.h"

#include "core/base/base64.h"
#include "core/config/check.h"
#include "core/config/key.h"
#include "core/metadata/token_memo.h"
#include "core/security/scan.h"

static int64_t number_of(const struct config_values *values, const char *key)
{
    int64_t number = 0;
    if (!config_read_long(config_trim(config_values_get(values, key)), &number))
        (void)config_read_long(slice_str(config_find(CONFIG_KIND_BROKER, slice_str(key))->value), &number);
    return number;
}

struct token_settings token_settings_of(const struct config_values *values)
{
    return (struct token_settings){
        .secret = config_trim(config_values_get(values, "delegation.token.secret.key")),
        .max_lifetime_ms = number_of(values, "delegation.token.max.lifetime.ms"),
        .renewal_ms = number_of(values, "delegation.token.expiry.time.ms"),
        .check_interval_ms = number_of(values, "delegation.token.expiry.check.interval.ms")};
}

bool token_is_renewer(const struct image_token *t, struct slice principal)
{
    for (int32_t i = 0; i < t->renewers_count; i++)
        if (slice_equal(t->renewers[i], principal))
            return true;
    return slice_equal(t->owner, principal);
}

struct slice token_split_principal(struct slice principal, struct slice *type)
{
    *type = scan_until(&principal, ':');
    (void)scan_prefix(&principal, ":");
    return principal;
}

bool token_compute_hmac(struct slice secret, struct slice id, uint8_t out[TOKEN_HMAC_BYTES])
{
    return scram_hmac_with(SCRAM_SHA_512, secret, id, out);
}

struct slice token_hmac(const struct image_token *t, struct slice secret)
{
    uint8_t hmac[TOKEN_HMAC_BYTES];
    const void *kept = token_memo_get(t, TOKEN_MEMO_HMAC);
    if (!kept && token_compute_hmac(secret, t->id, hmac))
        kept = token_memo_put(t, TOKEN_MEMO_HMAC, hmac, sizeof hmac);
    return kept ? slice_of(kept, sizeof hmac) : SLICE_NULL;
}

const struct scram_keys *token_scram_keys(const struct image_token *t, struct slice secret,
                                          enum scram_mechanism mechanism, bool may_derive)
{
    enum token_memo which = mechanism == SCRAM_SHA_256 ? TOKEN_MEMO_SCRAM_256 : TOKEN_MEMO_SCRAM_512;
    const struct scram_keys *kept = token_memo_get(t, which);
    if (kept || !may_derive)
        return kept;
    struct slice hmac = token_hmac(t, secret);
    if (slice_is_null(hmac))
        return NULL;
    char password[BASE64_ENCODED_BYTES(TOKEN_HMAC_BYTES)];
    (void)base64_encode(BASE64_STANDARD, hmac, password);
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys = {0};
    if (!scram_salt_password(mechanism, slice_str(password), t->id, SCRAM_ITERATIONS_MIN, salted) ||
        !scram_derive_keys(mechanism, salted, &keys))
        return NULL;
    return token_memo_put(t, which, &keys, sizeof keys);
}
