// SPDX-License-Identifier: Apache-2.0
// Whom the listeners admit: the authorizer, also for the quorum's connections, and quotas and connection
// limits.
#include "core/config/mirror_config.h"
#include "core/metadata/acl_index.h"
#include "core/security/delegation_token.h"
#include "core/security/quota_usage.h"
#include "core/security/used_rights.h"
#include "core/server/api/security/access.h"
#include "core/server/partition/image_configs.h"
#include "core/server/server_priv.h"
#include "core/base/mem.h"
#include "core/controller/security/node_authorizers.h"
#include "core/controller/security/node_logins.h"
#include "core/security/sasl_config.h"

// A controller whose file has lost the authorizer is refused only when it registers. Until then it may lack a
// quorum, or lead one, and would serve everybody. So it answers only what the registration needs.
static request_handler *guard_until_admitted(struct request *rq, request_handler *handler)
{
    const struct image *image = rq->listener->controller_node ? request_image(rq) : NULL;
    if (!image || rq->api->access == REQUEST_ACCESS_OPEN ||
        !node_authorizer_was_on(image, rq->listener->node_id))
        return handler;
    switch (rq->api_key) {
    case KP_API_DESCRIBE_CLUSTER:
    case KP_API_DESCRIBE_QUORUM:
    case KP_API_BROKER_REGISTRATION:
    case KP_API_CONTROLLER_REGISTRATION:
    case KP_API_COPY_METADATA: // which says what is wrong
        return handler;
    default:
        return request_close;
    }
}

void server_guard_listener(struct server *s, struct request_listener *listener)
{
    if (listener->controller && node_authorizer_of_file(&s->config->values) == AUTHORIZER_UNSET)
        listener->guard = guard_until_admitted;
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
    if (s->config->authorizer)
        s->authorizer.used = used_rights_create(node_clock(s->node));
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

static bool has_credential(const struct image *image, struct slice user)
{
    return image_scram(image, SCRAM_SHA_256, user) || image_scram(image, SCRAM_SHA_512, user);
}

// A connection of the quorum has left its login behind, which would have closed it with the user's deletion.
static void note_peer_user(struct server *s, const struct request_context *peer)
{
    const struct image *image = controller_node_image(s->controller);
    if (!sasl_is_required((enum security_protocol)peer->security_protocol) || !image ||
        !has_credential(image, peer->principal_name))
        return;
    for (uint32_t i = 0; i < s->peer_users_count; i++)
        if (slice_equal_str(peer->principal_name, s->peer_users[i]))
            return;
    s->peer_users = mem_realloc(s->peer_users, (s->peer_users_count + 1) * sizeof *s->peer_users);
    s->peer_users[s->peer_users_count++] = slice_dup_str(peer->principal_name);
}

// Forgets the peers' users that were deleted, except those of the nodes (see is_of_node in login.c).
static bool drop_deleted_peer_users(struct server *s, const struct image *image)
{
    uint32_t before = s->peer_users_count;
    for (uint32_t i = before; i-- > 0;) {
        const struct request_context peer = {.principal_name = slice_str(s->peer_users[i]),
                                             .security_protocol = SECURITY_SASL_PLAINTEXT};
        if (has_credential(image, peer.principal_name) ||
            node_standing_of(image, NULL, TO_CONTROLLERS, &peer) == STANDING_NODE)
            continue;
        mem_free(s->peer_users[i]);
        s->peer_users[i] = s->peer_users[--s->peer_users_count];
    }
    return s->peer_users_count < before;
}

static bool authorize_peer(struct server *s, const struct request_context *peer)
{
    struct request_context ctx = *peer;
    ctx.api_name = "Raft";
    access_attach_on_controller(&s->authorizer, s->controller, controller_node_acls(s->controller), &ctx);
    if (!authorize(&ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return false;
    if (!ctx.super_user && !s->peer_acls)
        s->peer_acls = image_ref(ctx.acls);
    return true;
}

bool server_admits_peer(struct server *s, const struct request_context *peer)
{
    if (!peer || !atomic_load(&s->controller_accepts) || (s->config->authorizer && !authorize_peer(s, peer)))
        return false;
    note_peer_user(s, peer);
    return true;
}

static bool peer_acls_have_changed(struct server *s, const struct image *image)
{
    if (!s->peer_acls)
        return false;
    bool unchanged = acl_index_unchanged(s->peer_acls, image);
    image_unref(s->peer_acls);
    s->peer_acls = unchanged ? image_ref(image) : NULL;
    return !unchanged;
}

void server_recheck_peers(struct server *s, const struct image *image)
{
    bool has_lost_user = drop_deleted_peer_users(s, image_visible(image));
    if (peer_acls_have_changed(s, image_visible(image)) || has_lost_user)
        quorum_close_accepted(controller_node_quorum(s->controller));
}

void server_forget_peers(struct server *s)
{
    image_unref(s->peer_acls);
    for (uint32_t i = 0; i < s->peer_users_count; i++)
        mem_free(s->peer_users[i]);
    mem_free(s->peer_users);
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
