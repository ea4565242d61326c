// SPDX-License-Identifier: Apache-2.0
// The check that every request passes on a node with an authorizer.
#include "core/server/api/security/access.h"

#include "core/controller/security/node_logins.h"
#include "core/security/authorize.h"
#include "core/security/authorizer.h"
#include "core/server/active/controller_node.h"
#include "core/server/controller_client/forward.h"
#include "core/server/request/client_usage.h"

static void deny_whole_request(struct request *rq)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_RESPONSE);
    void *out = arena_alloc(&rq->arena, type->size);
    kp_message_init(type, out);
    int16_t *code = kp_message_field(type, out, "errorCode");
    struct slice *message = kp_message_field(type, out, "errorMessage");
    int32_t *throttle_ms = kp_message_field(type, out, "throttleTimeMs");
    if (!code) { // an empty response would read as success
        request_close(rq);
        return;
    }
    *code = KE_CLUSTER_AUTHORIZATION_FAILED;
    if (message && rq->api->access == REQUEST_ACCESS_EXPLICIT)
        *message = authorize_explicit_advice(rq->ctx->api_name, rq->api->operation, &rq->arena);
    else if (message)
        *message = slice_str(arena_printf(&rq->arena, "%s needs %s on the cluster.", rq->ctx->api_name,
                                          acl_code_name(ACL_FIELD_OPERATION, (int)rq->api->operation)));
    if (throttle_ms)
        *throttle_ms = rq->throttle_ms;
    request_count_errors(rq, type, out);
    request_reply_end(rq, kp_message_encode(type, out, request_reply_begin(rq), rq->version));
}

// Only the default asks for the standing.
void access_attach_on_controller(struct authorizer *authorizer, struct controller_node *node,
                                 const struct image *acls, struct request_context *ctx)
{
    authorizer_attach(authorizer, acls, ctx);
    if (!acls || !authorizer->allow_if_no_acl || ctx->super_user || ctx->forwarded)
        return;
    const struct controller_voters voters = controller_node_voters(node);
    ctx->standing = slice_equal(ctx->principal_name, authorizer->own_user)
                        ? STANDING_NODE
                        : node_standing_of(acls, &voters, TO_CONTROLLERS, ctx);
}

// The context is a copy, because the request may outlive its connection or be read on another loop.
static void attach_acls(struct request *rq)
{
    const struct request_listener *l = rq->listener;
    const struct image *acls = l->controller ? controller_node_acls(l->controller_node) : request_image(rq);
    request_hold_acls(rq, acls);
    struct request_context *ctx = request_keep_context(rq);
    ctx->api_name = rq->api->schema->name;
    ctx->received = node_now(rq->loop->loop);
    struct slice id = rq->client_id;
    id.len = id.len < USAGE_NAME_BYTES_MAX ? id.len : USAGE_NAME_BYTES_MAX;
    ctx->client_id = arena_dup_slice(&rq->arena, id);
    if (l->controller)
        access_attach_on_controller(l->authorizer, l->controller_node, acls, ctx);
    else
        authorizer_attach(l->authorizer, acls, ctx);
}

static bool has_cluster_right(const struct request *rq)
{
    if (rq->api->access == REQUEST_ACCESS_EXPLICIT)
        return authorize_explicit(rq->ctx, rq->api->operation);
    return authorize(rq->ctx, rq->api->operation, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

request_handler *access_guard(struct request *rq, request_handler *handler)
{
    const struct request_api *api = rq->api;
    attach_acls(rq);
    if (api->access == REQUEST_ACCESS_OPEN)
        return handler;
    // Before the ACLs are loaded: clients retry after a lost connection, but not after a denial.
    if (!rq->acls)
        return authorize(rq->ctx, api->operation, ACL_CLUSTER, ACL_CLUSTER_NAME) ? handler : request_close;
    // A forwarded request comes through here again on the controller, which has the newest ACLs.
    if (api->access == REQUEST_ACCESS_PER_RESOURCE || handler == forward_handler || has_cluster_right(rq))
        return handler;
    return api->deny ? api->deny : deny_whole_request;
}
