// SPDX-License-Identifier: Apache-2.0
// Checks a bearer token's signature against a key set, and its claims against the listener's settings.
#include "core/security/oauth_validator.h"

#include "core/config/check.h"
#include "core/security/audit.h"
#include "core/security/jwk.h"
#include "core/security/scan.h"

#define KEY "sasl.oauthbearer."

static bool is_absent_or(struct slice value, struct slice wanted)
{
    return slice_is_null(value) || slice_equal(value, wanted);
}

// Appends the key unless it cannot verify tokens; providers publish encryption keys too.
static int add_key(const struct oauth_source *s, const json_t *key, struct strbuf *lines, struct errmsg *msg)
{
    struct strbuf line = {0};
    bool signs = jwk_is_for_signatures(key);
    const char *reason = signs ? jwk_normalize(key, &line) : "its use or key_ops excludes signatures";
    int err = reason || slice_equal_str(jwt_text(key, "kty"), "OKP")
                  ? 0
                  : s->system->check_key(strbuf_slice(&line), msg);
    if (err == ERR_INVALID)
        reason = "it is not a valid public key";
    if (!reason && err == 0)
        strbuf_printf(lines, "%s\n", strbuf_text(&line));
    if (reason && !s->repeated)
        log_write(s->log, signs ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "sasl", "skipped a key of the key set",
                  "kid=%s reason=\"%s\"", AUDIT_TEXT(jwt_text(key, "kid")), reason);
    strbuf_fini(&line);
    return reason ? 0 : err;
}

// A set without a usable key revokes the keys in use, but cannot be the first one.
static int extract_keys(const struct oauth_source *s, struct slice document, time_ms wall,
                        struct strbuf *lines, int64_t *period_ms, struct errmsg *msg)
{
    json_error_t syntax;
    json_t *set = json_loadb((const char *)document.data, document.len, 0, &syntax);
    const json_t *keys = json_object_get(set, "keys");
    if (!set)
        return err_set(msg, ERR_INVALID,
                       "the document is not a JSON Web Key Set: invalid JSON at line %d, column %d",
                       syntax.line, syntax.column);
    int err =
        json_is_array(keys)
            ? 0
            : err_set(msg, ERR_INVALID, "the document is not a JSON Web Key Set: it has no \"keys\" array");
    for (size_t i = 0; err == 0 && i < json_array_size(keys); i++)
        err = add_key(s, json_array_get(keys, i), lines, msg);
    json_decref(set);
    if (err != 0 || lines->len > 0)
        return err;
    if (!s->loaded)
        return err_set(msg, ERR_INVALID, "the key set has no usable signing key");
    if (!s->repeated)
        log_warn(s->log, "sasl", "the key set has no usable signing key, so every token is refused", "%s",
                 "");
    return 0;
}

static int read_expected(const struct sasl_config *c, const char *claim, const char **out, struct errmsg *msg)
{
    *out = sasl_config_text(c, arena_printf(c->arena, KEY "expected.%s", claim));
    if (*out || sasl_config_flag(c, arena_printf(c->arena, KEY "allow.unverified.%s", claim)))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "OAUTHBEARER needs " KEY "expected.%s; to accept any %s, set " KEY
                   "allow.unverified.%s=true",
                   claim, claim, claim);
}

static const char *option_or(const struct sasl_config *c, const char *key, const char *otherwise)
{
    const char *value = jaas_option(c->jaas, key);
    return value && *value ? value : otherwise;
}

static int init_unsecured(struct oauth_validator *v, const struct sasl_config *c, struct errmsg *msg)
{
    const char *handler = sasl_config_text(c, "sasl.server.callback.handler.class");
    if (handler && strstr(handler, "OAuthBearerValidatorCallbackHandler"))
        return err_set(msg, ERR_INVALID,
                       "OAuthBearerValidatorCallbackHandler needs " KEY "jwks.endpoint.url");
    if (!sasl_config_flag(c, "kraft." KEY "allow.unsecured"))
        return err_set(msg, ERR_INVALID,
                       "OAUTHBEARER needs " KEY "jwks.endpoint.url; for tests, kraft." KEY
                       "allow.unsecured=true accepts unsigned tokens, with which anybody can be any user");
    v->subject_claim = option_or(c, "unsecuredValidatorPrincipalClaimName", "sub");
    v->scope_claim = option_or(c, "unsecuredValidatorScopeClaimName", "scope");
    v->scopes = option_or(c, "unsecuredValidatorRequiredScope", NULL);
    const char *skew = "unsecuredValidatorAllowableClockSkewMs";
    if (!config_read_long(slice_str(option_or(c, skew, "0")), &v->skew_ms) || v->skew_ms < 0 ||
        v->skew_ms > INT32_MAX)
        return err_set(msg, ERR_INVALID, "the JAAS option %s must be a number of milliseconds", skew);
    return 0;
}

int oauth_validator_init(struct oauth_validator *v, const struct sasl_config *c, struct errmsg *msg)
{
    *v = (struct oauth_validator){0};
    if (!sasl_config_text(c, KEY "jwks.endpoint.url"))
        return init_unsecured(v, c, msg);
    v->subject_claim = sasl_config_text(c, KEY "sub.claim.name");
    v->skew_ms = 1000 * sasl_config_number(c, KEY "clock.skew.seconds", 0);
    if (!v->subject_claim)
        return err_set(msg, ERR_INVALID, KEY "sub.claim.name is empty: name the claim that holds the user");
    int err = read_expected(c, "audience", &v->audiences, msg);
    err = err ? err : read_expected(c, "issuer", &v->issuer, msg);
    err =
        err ? err
            : oauth_source_open(c, KEY "jwks.endpoint.url", KEY "jwks.endpoint", extract_keys, &v->keys, msg);
    if (err == 0)
        v->keys->period_ms = sasl_config_number(c, KEY "jwks.endpoint.refresh.ms", 0);
    return err;
}

// Each check returns the reason for a refusal, or NULL. This one returns `so_far` for a key that is not the
// token's.
static const char *check_with_key(const struct oauth_validator *v, struct slice line, const struct jwt *token,
                                  struct slice text, const char *so_far)
{
    json_t *key = json_loadb((const char *)line.data, line.len, 0, NULL);
    struct slice algorithm = jwt_text(token->header, "alg"), type = jwt_text(key, "kty");
    const char *refusal = "the token's signature is wrong";
    if (!is_absent_or(jwt_text(token->header, "kid"), jwt_text(key, "kid")))
        refusal = so_far;
    else if (!slice_equal_str(type, jwk_type_for(algorithm)) ||
             !is_absent_or(jwt_text(key, "alg"), algorithm))
        refusal = "the token's algorithm is not that of its key";
    else if (slice_equal_str(type, "OKP") ? jwk_verify_eddsa(key, token)
                                          : v->keys->system->verify(line, text))
        refusal = NULL;
    json_decref(key);
    return refusal;
}

static const char *check_signature(const struct oauth_validator *v, const struct jwt *token,
                                   struct slice text, struct arena *arena)
{
    struct slice algorithm = jwt_text(token->header, "alg");
    if (!v->keys)
        return slice_equal_str(algorithm, "none") && token->signature.len == 0
                   ? NULL
                   : "the listener has no key set for signed tokens";
    if (!jwk_type_for(algorithm) || token->signature.len == 0 || json_object_get(token->header, "crit"))
        return "the token is not signed with a supported algorithm";
    const char *refusal = "the token's key is not in the key set";
    for (struct slice lines = oauth_source_value(v->keys, arena); refusal && lines.len > 0;
         (void)scan_prefix(&lines, "\n"))
        refusal = check_with_key(v, scan_until(&lines, '\n'), token, text, refusal);
    if (refusal)
        v->keys->outdated = true; // the provider may have rotated its keys
    return refusal;
}

static const char *check_times(const struct oauth_validator *v, const struct jwt *token, time_ms now,
                               time_ms *expires)
{
    time_ms issued = 0, begins = 0;
    if (!jwt_time(token, "exp", expires))
        return "the token has no valid exp claim";
    if ((v->keys || json_object_get(token->claims, "iat")) && !jwt_time(token, "iat", &issued))
        return "the token has no valid iat claim";
    if (json_object_get(token->claims, "nbf") && !jwt_time(token, "nbf", &begins))
        return "the token's nbf claim is not a time";
    if (now - v->skew_ms >= *expires || issued > *expires)
        return "the token has expired";
    if (now + v->skew_ms < begins || (!v->keys && now + v->skew_ms < issued))
        return "the token is not valid yet";
    if (*expires <= now) // accepted thanks to the skew: its session must not be over before it begins
        *expires += v->skew_ms;
    return NULL;
}

// A claim is one string or an array of them.
static bool claim_has(const struct jwt *token, const char *name, struct slice wanted)
{
    const json_t *claim = json_object_get(token->claims, name);
    for (size_t i = 0; i < json_array_size(claim); i++)
        if (slice_equal_str(wanted, json_string_value(json_array_get(claim, i))))
            return true;
    return slice_equal_str(wanted, json_string_value(claim));
}

static const char *check_parties(const struct oauth_validator *v, const struct jwt *token)
{
    if (config_trim(jwt_text(token->claims, v->subject_claim)).len == 0)
        return "the token has no subject";
    if (v->issuer && !slice_equal_str(jwt_text(token->claims, "iss"), v->issuer))
        return "the token is from another issuer";
    if (!v->audiences)
        return NULL;
    for (struct slice rest = slice_str(v->audiences), audience; config_list_next(&rest, &audience);)
        if (claim_has(token, "aud", audience))
            return NULL;
    return "the token is for another audience";
}

static bool has_scopes(const struct oauth_validator *v, const struct jwt *token)
{
    for (struct slice rest = slice_str(v->scopes); rest.len > 0; (void)scan_prefix(&rest, " ")) {
        struct slice scope = scan_until(&rest, ' ');
        if (scope.len > 0 && !claim_has(token, v->scope_claim, scope))
            return false;
    }
    return true;
}

struct oauth_verdict oauth_validate(const struct oauth_validator *v, struct slice text, time_ms now,
                                    struct arena *arena)
{
    struct oauth_verdict out = {.status = "{\"status\":\"invalid_token\"}"};
    struct jwt token;
    out.refusal =
        jwt_decode_header(text, &token) ? check_signature(v, &token, text, arena) : "the token is not a JWT";
    if (!out.refusal && !jwt_decode_claims(&token))
        out.refusal = "the token's claims are not a JSON object";
    if (!out.refusal)
        out.refusal = check_times(v, &token, now, &out.expires);
    if (!out.refusal)
        out.refusal = check_parties(v, &token);
    if (!out.refusal && !has_scopes(v, &token)) {
        out.refusal = "the token lacks a required scope";
        out.status =
            arena_printf(arena, "{\"status\":\"insufficient_scope\", \"scope\":\"[%s]\"}", v->scopes);
    }
    if (!out.refusal)
        out.subject = arena_dup_slice(arena, jwt_text(token.claims, v->subject_claim));
    jwt_fini(&token);
    return out;
}
