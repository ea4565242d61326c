// SPDX-License-Identifier: Apache-2.0
// Implements struct registry_system on libcurl. The stores are read for each request, so they can be renewed.
#include "net/schema_registry.h"

#include <stdlib.h>

#include "net/http_client.h"
#include "net/http_session.h"
#include "net/tls/keystore.h"
#include "net/tls/settings.h"

#define CONNECT_MS 3000
#define READ_MS 7000
#define JSON_SPACE " \t\r\n"

// libcurl takes PEM. Adds nothing if there is no such store.
static int convert_store(const struct tls_settings *s, bool is_keys, struct strbuf *pem, struct errmsg *msg)
{
    const struct tls_store *from = is_keys ? &s->keys : &s->trust;
    struct keystore store = {0};
    if (slice_is_null(from->bytes))
        return 0;
    int err = keystore_parse(&(struct keystore_input){from->bytes, from->password, s->key_password, is_keys},
                             &store, msg);
    if (err == 0 && !(is_keys ? keystore_write_identity(&store, pem) : keystore_write_anchors(&store, pem)))
        err = err_set(msg, ERR_INVALID, "it holds no usable certificate");
    if (err != 0)
        err_prefix(msg, is_keys ? "key store" : "trust store");
    keystore_fini(&store);
    return err;
}

static void set_login(struct http_client_request *http, const struct config_values *settings,
                      struct arena *arena)
{
    struct slice login = config_values_get(settings, "basic.auth.user.info");
    struct slice token = config_values_get(settings, "bearer.auth.token");
    if (token.len > 0) {
        http->bearer = (const char *)token.data;
    } else if (login.len > 0) {
        char *user = arena_printf(arena, SLICE_FMT, SLICE_ARG(login)), *colon = strchr(user, ':');
        if (colon)
            *colon = 0;
        http->user = user;
        http->password = colon ? colon + 1 : "";
    }
}

// The body of an error is not repeated: the console shows these messages to every viewer.
// ERR_REFUSED is a failure that may concern only this schema.
static int explain(int err, long status, struct errmsg *msg)
{
    if (status == 404)
        return err_set(msg, ERR_NOTFOUND, "the registry does not have it");
    if (status == 401 || status == 403)
        return err_set(
            msg, status == 403 ? ERR_REFUSED : ERR_LOGIN,
            "the registry refuses access (HTTP status %ld): check basic.auth.user.info or bearer.auth.token",
            status);
    if (status == 200 && err == ERR_TOO_LARGE)
        return err_set(msg, ERR_INVALID, "it is over %u MiB", SCHEMA_RESPONSE_BYTES_MAX >> 20);
    err_prefix(msg, "the registry cannot be asked");
    return status == 422 || status == 500 ? ERR_REFUSED : ERR_IO;
}

// 0 if the body is no JSON object with such a number.
static long error_code_of(const struct strbuf *body)
{
    static const char name[] = "\"error_code\"";
    const char *at =
        body->len > 0 && body->data[strspn(body->data, JSON_SPACE)] == '{' ? strstr(body->data, name) : NULL;
    if (!at)
        return 0;
    at += strlen(name);
    return strtol(at + strspn(at, JSON_SPACE ":"), NULL, 10);
}

static int fetch(const struct registry_request *request, struct strbuf *out, bool *foreign,
                 struct errmsg *msg)
{
    struct tls_settings tls;
    struct strbuf authorities = {0}, identity = {0};
    long status = 0;
    tls_settings_init(&tls, &(struct tls_use){request->settings, .protocol = SECURITY_SSL, .dials = true},
                      NULL);
    int err = tls_settings_read_stores(&tls, msg);
    err = err ? err : convert_store(&tls, false, &authorities, msg);
    err = err ? err : convert_store(&tls, true, &identity, msg);
    struct http_client_request http = {.url = request->url,
                                       .authorities = strbuf_slice(&authorities),
                                       .identity = strbuf_slice(&identity),
                                       .no_redirects = true,
                                       .connect_ms = CONNECT_MS,
                                       .read_ms = READ_MS,
                                       .response_bytes_max = SCHEMA_RESPONSE_BYTES_MAX,
                                       .canceled = request->canceled,
                                       .status = &status,
                                       .transient = request->transient};
    set_login(&http, request->settings, &tls.arena);
    err = err ? err : http_client_fetch(&http, out, msg);
    strbuf_fini(&authorities);
    strbuf_fini(&identity);
    tls_settings_fini(&tls);
    // A registry says what it lacks with a code from 40401 on. No other 404 may pass for a missing schema.
    *foreign = status == 404 && error_code_of(out) / 100 != 404;
    if (*foreign) {
        *request->transient = true;
        return err_set(msg, ERR_REFUSED,
                       "the HTTP status 404 does not come from a schema registry: check its URL");
    }
    return err ? explain(out->len > SCHEMA_RESPONSE_BYTES_MAX ? ERR_TOO_LARGE : err, status, msg) : 0;
}

// A registry that is too old for GUIDs answers their path as a proxy would, but it does answer for an id.
static int get(const struct registry_request *request, struct strbuf *out, struct errmsg *msg)
{
    bool foreign = false;
    int err = fetch(request, out, &foreign, msg);
    const char *path = strstr(request->url, "/schemas/guids/");
    if (!foreign || !path)
        return err;
    struct strbuf url = {0};
    strbuf_printf(&url, "%.*s/schemas/ids/%d", (int)(path - request->url), request->url, INT32_MAX);
    struct registry_request probe = *request;
    probe.url = url.data;
    strbuf_clear(out);
    err = fetch(&probe, out, &foreign, msg);
    strbuf_fini(&url);
    if (err != ERR_NOTFOUND)
        return err ? err : err_set(msg, ERR_REFUSED, "the registry has no GUIDs: check its URL");
    // A proxy may have found the registry again in between.
    strbuf_clear(out);
    err = fetch(request, out, &foreign, msg);
    return foreign ? explain(err, 404, msg) : err;
}

static bool is_set_cb(const void *canceled)
{
    return *(const atomic_bool *)canceled;
}

static void sleep_for(uint64_t duration_us, const atomic_bool *canceled)
{
    (void)http_pause(duration_us, (struct http_cancel){is_set_cb, canceled});
}

const struct registry_system registry_over_http = {get, http_clock, sleep_for};
