// SPDX-License-Identifier: Apache-2.0
// Resolves the hosts of the listeners and the voters, and compares them.
#include "tools/kraft-server/address_checks.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <strings.h>

#include "core/base/mem.h"
#include "net/known_names.h"
#include "net/net.h"
#include "net/resolver.h"

static const char *text_of(struct slice host)
{
    return (const char *)host.data;
}

static bool is_only_loopback(const struct addresses *found)
{
    for (const union address *a = found->items; a < found->items + found->count; a++)
        if (a->any.sa_family == AF_INET ? ntohl(a->four.sin_addr.s_addr) >> 24 != IN_LOOPBACKNET
                                        : !IN6_IS_ADDR_LOOPBACK(&a->six.sin6_addr))
            return false;
    return true;
}

static bool look_up(struct node_loop *loop, struct slice host, struct addresses *out)
{
    if (resolve(text_of(host), loop != NULL, out) || !loop)
        return out->count > 0;
    net_keep_name(loop, text_of(host));
    return known_names_get(node_loop_node(loop), text_of(host), out);
}

// NULL if there is none. A name server that does not answer is not asked again.
static const char *find_distant_controller(const struct server_config *c, struct node_loop *loop)
{
    const struct config_voter *peers = c->voters_count > 0 ? c->voters : c->bootstrap;
    uint32_t count = c->voters_count > 0 ? c->voters_count : c->bootstrap_count;
    struct addresses found = {0};
    for (uint32_t i = 0; i < count && found.error != EAI_AGAIN; i++)
        if (!endpoint_is_wildcard(peers[i].host) && look_up(loop, peers[i].host, &found) &&
            !is_only_loopback(&found))
            return text_of(peers[i].host);
    return NULL;
}

bool address_warn_of_loopback(const struct server_config *c, struct node_loop *loop, struct log_sink *log)
{
    const char *peer = NULL;
    for (const struct config_endpoint *e = c->listeners; e < c->listeners + c->listeners_count; e++) {
        struct addresses own;
        bool is_for_nodes = e == c->controller_listener ||
                            (c->is_broker && slice_equal_str(e->name, c->inter_broker_listener));
        if (!is_for_nodes || endpoint_is_wildcard(e->host) || !look_up(loop, e->host, &own) ||
            !is_only_loopback(&own))
            continue;
        peer = peer ? peer : find_distant_controller(c, loop);
        if (!peer)
            break;
        char address[INET_ADDRSTRLEN] = "::1";
        if (own.items[0].any.sa_family == AF_INET)
            (void)inet_ntop(AF_INET, &own.items[0].four.sin_addr, address, sizeof address);
        log_warn(log, "server",
                 "this node listens only on loopback, so nodes on other machines cannot reach it",
                 "listener=%s host=%s address=%s peer=%s advice=\"write %s://:%u in listeners, and the "
                 "host's name in advertised.listeners\"",
                 text_of(e->name), text_of(e->host), address, peer, text_of(e->name), e->port);
    }
    return peer != NULL;
}

static bool overlap(const struct addresses *a, const struct addresses *b)
{
    for (unsigned i = 0; i < a->count; i++)
        for (unsigned k = 0; k < b->count; k++)
            if (address_equal(&a->items[i], &b->items[k]))
                return true;
    return false;
}

// Behind a proxy that routes by the name in the TLS handshake, several names rightly have one address.
int address_check_voters(const struct server_config *c, struct errmsg *msg)
{
    const struct config_voter *v = c->voters;
    struct addresses *found = mem_calloc(c->voters_count + 1, sizeof *found);
    bool resolves = c->voters_count > 1 && c->controller_security != SECURITY_SSL &&
                    c->controller_security != SECURITY_SASL_SSL;
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < c->voters_count; i++) {
        resolves = resolves && resolve(text_of(v[i].host), false, &found[i]);
        for (uint32_t k = 0; err == 0 && k < i; k++)
            if (v[i].port == v[k].port &&
                (strcasecmp(text_of(v[i].host), text_of(v[k].host)) == 0 || overlap(&found[i], &found[k])))
                err = err_set(msg, ERR_INVALID,
                              "controller.quorum.voters: voters %d (%s:%u) and %d (%s:%u) have one address; "
                              "give each the host and port of its own controller listener",
                              v[k].id, text_of(v[k].host), v[k].port, v[i].id, text_of(v[i].host), v[i].port);
    }
    mem_free(found);
    return err;
}
