// SPDX-License-Identifier: Apache-2.0
// Who may use the listener: the checks of Host and Origin against other sites, and the token.
#include <strings.h>

#include "core/base/base64.h"
#include "core/config/check.h"
#include "core/monitor/monitor_priv.h"
#include "core/monitor/reply.h"
#include "core/security/scram.h"

#define CREDENTIALS_BYTES_MAX (4 * HTTP_TOKEN_BYTES_MAX) // user name and token, in base64

static bool same_name(struct slice a, struct slice b)
{
    return a.len > 0 && a.len == b.len && strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

static bool is_listed(const struct server_config *c, struct slice host)
{
    for (struct slice list = c->http.hosts, name; config_list_next(&list, &name);)
        if (same_name(host, name))
            return true;
    return false;
}

// A foreign web page can point its own name at this listener, but it cannot forge the Host header.
static bool host_is_ours(const struct server_config *c, const char *header)
{
    if (!header || header[0] == '[')
        return true;
    struct slice host = slice_of(header, strcspn(header, ":"));
    bool ours = strspn(header, "0123456789.") == host.len || text_equal_fold(host, "localhost") ||
                same_name(host, slice_str(c->http.host)) || same_name(host, c->controller_advertised->host);
    for (uint32_t i = 0; i < c->advertised_count; i++)
        ours = ours || same_name(host, c->advertised[i].host);
    return ours || is_listed(c, host);
}

// Browsers send Origin with every POST. It names the page even if a proxy has replaced the Host header.
static bool origin_is_ours(const struct server_config *c, const struct http_call *call)
{
    if (!call->origin)
        return true;
    const char *scheme_end = strstr(call->origin, "://"), *site = scheme_end ? scheme_end + 3 : "";
    return same_name(slice_str(site), slice_str(call->host)) ||
           is_listed(c, slice_of(site, strcspn(site, ":")));
}

static bool access_is_possible(const struct http_config *c)
{
    return c->console == CONSOLE_OPEN || (c->console == CONSOLE_AUTO && (c->token.len > 0 || c->loopback));
}

static bool has_token(struct slice token, const char *header)
{
    uint8_t decoded[BASE64_DECODED_BYTES(CREDENTIALS_BYTES_MAX)];
    size_t len = 0;
    if (!header || strlen(header) > CREDENTIALS_BYTES_MAX)
        return false;
    if (strncasecmp(header, "Bearer ", 7) == 0)
        return scram_equal(token, slice_str(header + 7));
    if (strncasecmp(header, "Basic ", 6) != 0 ||
        !base64_decode(BASE64_STANDARD, slice_str(header + 6), decoded, &len))
        return false;
    const uint8_t *colon = memchr(decoded, ':', len);
    return colon && scram_equal(token, slice_of(colon + 1, len - (size_t)(colon + 1 - decoded)));
}

// ACLs hide names from those who have no right to them, and a scraper has no login that ACLs could judge. So
// it learns names on the terms of the console, which shows them too. The address of the caller says nothing:
// a sidecar or a proxy brings everybody's requests over loopback.
static bool names_are_public(const struct server_config *config)
{
    const struct http_config *c = &config->http;
    return !config->authorizer ||
           text_equal_fold(config_trim(config_values_get(&config->values, "kraft.http.metrics")), "open") ||
           (c->token.len == 0 && (c->loopback || c->console == CONSOLE_OPEN));
}

bool access_shows_names(const struct server_config *config, const struct http_call *call)
{
    return names_are_public(config) ||
           (config->http.token.len > 0 && has_token(config->http.token, call->authorization));
}

bool access_check(const struct server_config *config, struct http_call *call, enum audience audience)
{
    bool console = audience >= CONSOLE;
    const struct http_config *c = &config->http;
    if ((console || c->loopback) && !host_is_ours(config, call->host))
        reply_text(call, 421,
                   "This host name is not known. Use an IP address, or add the name to kraft.http.hosts.\n");
    else if (call->post && !origin_is_ours(config, call))
        reply_text(call, 403,
                   "The request comes from a page of another site. If that is a proxy in front of "
                   "this console, add its name to kraft.http.hosts.\n");
    else if (console && c->console == CONSOLE_OFF)
        reply_text(call, 403, "The console is turned off by kraft.http.console.\n");
    else if ((console || (audience == SCRAPER && c->metrics_locked)) && c->token.len > 0 &&
             !has_token(c->token, call->authorization))
        reply_text(call, 401, "Log in with any user name and kraft.http.token as the password.\n");
    else if (console && !access_is_possible(c))
        reply_text(
            call, 403,
            "The console is locked because other machines may reach this listener. Set kraft.http.token, or "
            "kraft.http.console=open (KRAFT_HTTP_TOKEN or KRAFT_HTTP_CONSOLE in a container,\n"
            "monitoring.consoleSecretName in the Helm chart).\n");
    else
        return true;
    return false;
}
