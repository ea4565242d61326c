// SPDX-License-Identifier: Apache-2.0
// Gets access tokens from a file or by the client credentials grant, or makes unsecured ones for tests.
#include "core/security/oauth_client.h"

#include "core/base/url.h"
#include "core/config/check.h"
#include "core/security/jwt.h"
#include "core/security/scan.h"

#define KEY "sasl.oauthbearer."
#define REFRESH_PERCENT 75     // of a token's life; sooner than sessions renew, so that they find a new token
#define UNSECURED_SECONDS 3600 // default life of an unsecured token

static int extract_token(const struct oauth_source *s, struct slice document, time_ms wall,
                         struct strbuf *value, int64_t *period_ms, struct errmsg *msg)
{
    json_t *response = s->is_file ? NULL : json_loadb((const char *)document.data, document.len, 0, NULL);
    struct slice text = s->is_file ? config_trim(document) : jwt_text(response, "access_token");
    struct jwt token;
    time_ms expires = 0;
    int err = 0;
    if (!jwt_decode_header(text, &token) || !jwt_decode_claims(&token) || !jwt_time(&token, "exp", &expires))
        err = err_set(msg, ERR_INVALID, "the access token is not a JWT with an exp claim");
    else if (expires <= wall)
        err = err_set(msg, ERR_INVALID, "the access token has expired");
    else
        strbuf_add_slice(value, text);
    *period_ms = (expires - wall) / 100 * REFRESH_PERCENT;
    jwt_fini(&token);
    json_decref(response);
    return err;
}

static const char *key_or_option(const struct sasl_config *c, const char *key, const char *option)
{
    const char *value = sasl_config_text(c, key);
    return value ? value : jaas_option(c->jaas, option);
}

static const char *escaped(struct arena *arena, const char *text)
{
    struct strbuf encoded = {0};
    url_encode(&encoded, slice_str(text), "");
    const char *copy = arena_dup(arena, strbuf_text(&encoded), encoded.len + 1);
    strbuf_fini(&encoded);
    return copy;
}

static int add_client_credentials(const struct sasl_config *c, struct sasl_fetch *request, struct errmsg *msg)
{
    const char *id = key_or_option(c, KEY "client.credentials.client.id", "clientId");
    const char *secret = key_or_option(c, KEY "client.credentials.client.secret", "clientSecret");
    const char *scope = key_or_option(c, KEY "scope", "scope");
    if (!id || !secret)
        return err_set(msg, ERR_INVALID,
                       KEY "token.endpoint.url needs " KEY "client.credentials.client.id and " KEY
                           "client.credentials.client.secret; Kraft does not support assertions");
    bool encode = sasl_config_flag(c, KEY "header.urlencode");
    request->user = encode ? escaped(c->arena, id) : id;
    request->password = encode ? escaped(c->arena, secret) : secret;
    request->form = "grant_type=client_credentials";
    if (scope)
        request->form = arena_printf(c->arena, "%s&scope=%s", request->form, escaped(c->arena, scope));
    return 0;
}

// The first character of a list claim is its separator.
static json_t *split_list(struct slice text)
{
    json_t *list = json_array();
    while (text.len > 0) {
        char separator = (char)scan_bytes(&text, 1).data[0];
        struct slice item = scan_until(&text, separator);
        (void)json_array_append_new(list, json_stringn((const char *)item.data, item.len));
    }
    return list;
}

static json_t *unsecured_claims(const struct jaas_entry *jaas)
{
    json_t *claims = json_object();
    for (const struct jaas_option *o = jaas->options; o; o = o->next) {
        struct slice name = slice_str(o->key);
        json_t *value = NULL;
        double number;
        if (scan_prefix(&name, "unsecuredLoginStringClaim_"))
            value = json_string(o->value);
        else if (scan_prefix(&name, "unsecuredLoginListClaim_"))
            value = split_list(slice_str(o->value));
        else if (scan_prefix(&name, "unsecuredLoginNumberClaim_") &&
                 config_read_double(slice_str(o->value), &number))
            value = json_real(number);
        if (value)
            (void)json_object_set_new(claims, (const char *)name.data, value);
    }
    return claims;
}

static void add_unsecured_token(struct strbuf *out, const struct jaas_entry *jaas, time_ms now)
{
    const char *lifetime = jaas_option(jaas, "unsecuredLoginLifetimeSeconds");
    int64_t seconds;
    if (!lifetime || !config_read_long(slice_str(lifetime), &seconds) || seconds > INT32_MAX)
        seconds = UNSECURED_SECONDS;
    json_t *claims = unsecured_claims(jaas);
    (void)json_object_set_new(claims, "iat", json_integer(now / 1000));
    (void)json_object_set_new(claims, "exp", json_integer(now / 1000 + seconds));
    jwt_add_unsecured(out, claims);
    json_decref(claims);
}

int oauth_client_open(const struct sasl_config *c, struct oauth_source **out, struct errmsg *msg)
{
    *out = NULL;
    if (sasl_config_text(c, KEY "token.endpoint.url")) {
        int err = oauth_source_open(c, KEY "token.endpoint.url", "sasl.login", extract_token, out, msg);
        return err != 0 || (*out)->is_file ? err : add_client_credentials(c, &(*out)->request, msg);
    }
    json_t *claims = unsecured_claims(c->jaas);
    size_t count = json_object_size(claims);
    json_decref(claims);
    return count > 0
               ? 0
               : err_set(msg, ERR_INVALID, "logging in with OAUTHBEARER needs " KEY "token.endpoint.url");
}

struct slice oauth_client_message(struct oauth_source *tokens, const struct jaas_entry *jaas, time_ms now,
                                  struct arena *arena)
{
    struct slice token = tokens ? oauth_source_value(tokens, arena) : SLICE_NULL;
    if (tokens && token.len == 0)
        return SLICE_NULL;
    struct strbuf text = {0};
    strbuf_printf(&text, "n,,\001auth=Bearer " SLICE_FMT, SLICE_ARG(token));
    if (!tokens)
        add_unsecured_token(&text, jaas, now);
    for (const struct jaas_option *o = jaas->options; o; o = o->next) {
        struct slice name = slice_str(o->key);
        if (scan_prefix(&name, tokens ? "extension_" : "unsecuredLoginExtension_"))
            strbuf_printf(&text, "\001" SLICE_FMT "=%s", SLICE_ARG(name), o->value);
    }
    strbuf_add_str(&text, "\001\001");
    struct slice message = arena_dup_slice(arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return message;
}
