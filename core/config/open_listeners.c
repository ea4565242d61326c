// SPDX-License-Identifier: Apache-2.0
// Which listeners have no host and no logins, and which networks the operator has opened them to.
#include "core/config/check.h"
#include "core/config/listener_config.h"
#include "core/config/server_internal.h"

int config__make_open_networks(struct server_config *c, struct errmsg *msg)
{
    struct slice rest = config__text(c, OPEN_NETWORKS_KEY), item;
    struct open_networks *n = &c->open_networks;
    n->blocks = arena_alloc(&c->arena, (rest.len + 1) * sizeof *n->blocks);
    while (rest.len > 0 && config_list_next(&rest, &item))
        if (item.len > 0 && !address_block_parse(item, &n->blocks[n->count++]))
            return err_set(msg, ERR_INVALID,
                           OPEN_NETWORKS_KEY " has \"" SLICE_FMT "\": write IP addresses or CIDR blocks with "
                                             "commas between them, or 0.0.0.0/0,::/0 for everybody",
                           SLICE_ARG(item));
    return 0;
}

static bool client_auth_is(const struct server_config *c, const char *listener, const char *value)
{
    return text_equal_fold(config_trim(config_listener_get(&c->values, listener, "ssl.client.auth")), value);
}

// Where a certificate is only requested, it is the ACLs that keep out a client without one.
static bool needs_certificate(const struct server_config *c, const char *listener)
{
    return client_auth_is(c, listener, "required") ||
           (client_auth_is(c, listener, "requested") && c->authorizer && !c->allow_if_no_acl);
}

const struct open_networks *server_config_open_to(const struct server_config *c,
                                                  const struct config_endpoint *e)
{
    bool has_logins = e->security == SECURITY_SSL ? needs_certificate(c, (const char *)e->name.data)
                                                  : e->security != SECURITY_PLAINTEXT;
    return endpoint_is_wildcard(e->host) && !has_logins ? &c->open_networks : NULL;
}

// A token that guards only the console would leave the metrics, and their names, to everybody.
const struct open_networks *server_config_http_open_to(const struct server_config *c)
{
    struct slice auth = config_trim(config_listener_own(&c->values, HTTP_LISTENER_NAME, "ssl.client.auth"));
    bool has_logins = c->http.metrics_locked || (c->http.tls && text_equal_fold(auth, "required"));
    return endpoint_is_wildcard(slice_str(c->http.host)) && !has_logins ? &c->open_networks : NULL;
}
