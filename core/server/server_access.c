// SPDX-License-Identifier: Apache-2.0
// Whom the listeners admit: the authorizer, also for the quorum's connections, and quotas and connection
// limits.
#include "core/config/mirror_config.h"
#include "core/metadata/acl_index.h"
#include "core/security/delegation_token.h"
#include "core/security/quota_usage.h"
#include "core/server/api/security/access.h"
#include "core/server/partition/image_configs.h"
#include "core/server/server_priv.h"

void server_guard_listener(struct server *s, struct request_listener *listener)
{
    if (!s->config->authorizer)
        return;
    listener->authorizer = &s->authorizer;
    listener->guard = access_guard;
}

void server_init_authorizer(struct server *s)
{
    s->authorizer = (struct authorizer){.super_users = s->config->super_users,
                                        .allow_if_no_acl = s->config->allow_if_no_acl,
                                        .log = s->log,
                                        .clock = node_clock,
                                        .node = s->node};
    if (s->config->authorizer && s->config->super_users.len == 0)
        log_warn(s->log, "config",
                 "nodes may be unable to reach each other until their principals are super users",
                 "key=super.users");
    if (s->config->authorizer && s->config->allow_if_no_acl && s->config->is_controller)
        log_warn(
            s->log, "config",
            "the default does not cover other users' credentials and tokens, mirrors with credentials, key "
            "stores, new nodes' logins and the ACLs for these; use a super user or an ACL",
            "key=allow.everyone.if.no.acl.found");
    for (const struct mirror_credentials *c = s->config->mirror_credentials; c; c = c->next)
        if (!s->config->authorizer && c->protocol != SECURITY_PLAINTEXT)
            log_warn(s->log, "config",
                     "without an authorizer, every client can create a mirror with this login",
                     "key=" MIRROR_KEY_PREFIX "%s", c->name);
    if (!s->config->authorizer && token_settings_of(&s->config->values).secret.len > 0)
        log_warn(s->log, "config",
                 "without an authorizer, every user can get the delegation tokens of all others",
                 "key=delegation.token.secret.key");
}

bool server_admits_peer(struct server *s, const struct request_context *peer)
{
    if (!peer || !atomic_load(&s->controller_accepts))
        return false;
    if (!s->config->authorizer)
        return true;
    struct request_context ctx = *peer;
    ctx.api_name = "Raft";
    access_attach_on_controller(&s->authorizer, s->controller, controller_node_acls(s->controller), &ctx);
    if (!authorize(&ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return false;
    if (!ctx.super_user && !s->peer_acls)
        s->peer_acls = image_ref(ctx.acls);
    return true;
}

void server_recheck_peers(struct server *s, const struct image *image)
{
    if (!s->peer_acls)
        return;
    bool unchanged = acl_index_unchanged(s->peer_acls, image_visible(image));
    image_unref(s->peer_acls);
    s->peer_acls = unchanged ? image_ref(image_visible(image)) : NULL;
    if (!unchanged)
        quorum_close_accepted(controller_node_quorum(s->controller));
}

// ---- quotas ---------------------------------------------------------------------------------------------

static void init_quotas(struct server_quotas *q, const struct server *s, bool controller)
{
    struct config_chain file = {.file = &s->config->values};
    const char *windows = controller ? "controller.quota.window.num" : "quota.window.num";
    const char *seconds = controller ? "controller.quota.window.size.seconds" : "quota.window.size.seconds";
    q->ledger = quota_ledger_create((int32_t)config_resolve_long(&file, CONFIG_KIND_BROKER, windows),
                                    (int32_t)config_resolve_long(&file, CONFIG_KIND_BROKER, seconds));
    struct admission_opts opts = {
        .node = s->node, .log = s->log, .ledger = q->ledger, .lookup = s->opts.lookup};
    q->admission = admission_create(&opts);
}

// The inter-broker listener is privileged unless clients have no other.
static bool is_privileged(const struct server_config *c, const struct server_listener *l)
{
    unsigned broker_listeners = 0;
    for (uint32_t i = 0; i < c->listeners_count; i++)
        broker_listeners += !server_config_is_controller_listener(c, c->listeners[i].name);
    return broker_listeners > 1 && l->config == server_config_listener(c, c->inter_broker_listener);
}

void server_quotas_add_listener(struct server *s, struct server_listener *l)
{
    struct server_quotas *q = l->request.controller ? &s->controller_quotas : &s->broker_quotas;
    if (!q->ledger)
        init_quotas(q, s, l->request.controller);
    l->request.quotas = q->ledger;
    l->request.admission = admission_add_listener(q->admission, l->request.name, is_privileged(s->config, l));
    admission_configure(q->admission, &(struct config_chain){.file = &s->config->values}, NULL);
}

uint32_t server_quotas_accept_delay(void *listener, unsigned pending)
{
    const struct server_listener *l = listener;
    return admission_delay(l->request.admission, pending);
}

void server_quotas_update(struct server *s, const struct image *image)
{
    struct config_chain chain =
        image_configs(image, &s->config->values, s->config->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    admission_configure(s->broker_quotas.admission, &chain, image);
}

void server_quotas_fini(struct server_quotas *q)
{
    admission_free(q->admission);
    quota_ledger_free(q->ledger);
}
