// SPDX-License-Identifier: Apache-2.0
// Reads and checks the settings of the HTTP listener.
#include "core/config/check.h"
#include "core/config/server_internal.h"

#define TOKEN_BYTES_MIN 16 // wrong guesses are not slowed down

static int read_listener(struct server_config *c, struct errmsg *msg)
{
    struct http_config *h = &c->http;
    struct slice text = config__text(c, "http.listener"), host;
    if (text.len == 0)
        return 0;
    if (endpoint_parse_host_port(text, &host, &h->port, msg) != 0 || h->port == 0)
        return err_set(msg, ERR_INVALID,
                       "http.listener is \"" SLICE_FMT
                       "\": write HOST:PORT, such as 127.0.0.1:9404 or [::1]:9404",
                       SLICE_ARG(text));
    h->host = text_equal_fold(host, "localhost") ? "127.0.0.1" : config__keep(c, host);
    h->loopback = strcmp(h->host, "::1") == 0 ||
                  (strncmp(h->host, "127.", 4) == 0 && h->host[strspn(h->host, "0123456789.")] == 0);
    return 0;
}

static int read_locks(struct server_config *c, struct errmsg *msg)
{
    struct http_config *h = &c->http;
    struct slice metrics = config__text(c, "kraft.http.metrics");
    h->tls = config__bool(c, "kraft.http.tls");
    h->metrics_locked = text_equal_fold(metrics, "token");
    if (!h->metrics_locked && !text_equal_fold(metrics, "open") && !text_equal_fold(metrics, "auto"))
        return err_set(msg, ERR_INVALID, "kraft.http.metrics is \"" SLICE_FMT "\": write auto, open or token",
                       SLICE_ARG(metrics));
    if (h->metrics_locked && h->token.len == 0)
        return err_set(msg, ERR_INVALID, "kraft.http.metrics is token: set kraft.http.token too");
    if (h->tls && (server_config_listener(c, HTTP_LISTENER_NAME) ||
                   strcmp(c->controller_listener_names[0], HTTP_LISTENER_NAME) == 0))
        return err_set(msg, ERR_INVALID,
                       "kraft.http.tls uses the listener name " HTTP_LISTENER_NAME
                       ": give the Kafka listener another name");
    return 0;
}

int config__make_http(struct server_config *c, struct errmsg *msg)
{
    struct http_config *h = &c->http;
    struct slice console = config__text(c, "kraft.http.console");
    h->token = config__text(c, "kraft.http.token");
    h->hosts = config__text(c, "kraft.http.hosts");
    h->records = config__bool(c, "kraft.http.records");
    h->actions = config__bool(c, "kraft.http.actions");
    h->blocking_ms = config__long(c, "kraft.http.transaction.warning.ms");
    h->plaintext_logins = config__bool(c, "kraft.http.login.plaintext");
    h->confluent_names = config__bool(c, "kraft.metrics.confluent.names");
    h->group_offsets_max = (int32_t)config__long(c, "kraft.metrics.group.offsets.max");
    h->partition_topics = config__text(c, "kraft.metrics.partition.topics");
    if (text_equal_fold(console, "open"))
        h->console = CONSOLE_OPEN;
    else if (text_equal_fold(console, "off"))
        h->console = CONSOLE_OFF;
    else if (!text_equal_fold(console, "auto"))
        return err_set(msg, ERR_INVALID, "kraft.http.console is \"" SLICE_FMT "\": write auto, open or off",
                       SLICE_ARG(console));
    if (!slice_is_null(h->token) && (h->token.len < TOKEN_BYTES_MIN || h->token.len > HTTP_TOKEN_BYTES_MAX))
        return err_set(msg, ERR_INVALID,
                       "kraft.http.token must have %d to %d characters; \"kraft-format random-uuid\" prints "
                       "a suitable one",
                       TOKEN_BYTES_MIN, HTTP_TOKEN_BYTES_MAX);
    int err = read_locks(c, msg);
    return err ? err : read_listener(c, msg);
}
