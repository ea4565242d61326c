// SPDX-License-Identifier: Apache-2.0
// Sets up the node's authorizer, and applies it to the quorum's connections, which carry no Kafka requests.
#include "core/metadata/acl_index.h"
#include "core/server/api/security/access.h"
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
        log_warn(s->log, "config",
                 "while the cluster resource has no ACL, whoever can log in on the controller listener "
                 "counts as a node and can read secrets",
                 "key=allow.everyone.if.no.acl.found");
}

bool server_admits_peer(struct server *s, const struct request_context *peer)
{
    if (!peer || !atomic_load(&s->controller_accepts))
        return false;
    if (!s->config->authorizer)
        return true;
    struct request_context ctx = *peer;
    ctx.api_name = "Raft";
    authorizer_attach(&s->authorizer, controller_node_acls(s->controller), &ctx);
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
