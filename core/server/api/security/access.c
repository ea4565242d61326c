// SPDX-License-Identifier: Apache-2.0
// The check that every request passes on a node with an authorizer.
#include "core/server/api/security/access.h"

#include "core/security/authorize.h"
#include "core/security/authorizer.h"
#include "core/server/active/controller_node.h"
#include "core/server/controller_client/forward.h"

static const struct access {
    enum { NEEDS_CLUSTER_RIGHT, CHECKS_EACH_RESOURCE, NEEDS_NOTHING } kind;
    enum acl_operation operation; // on the cluster
} table[REQUEST_APIS_MAX] = {
#define ACCESS_CLUSTER(operation) NEEDS_CLUSTER_RIGHT, ACL_##operation
#define ACCESS_PER_RESOURCE CHECKS_EACH_RESOURCE, ACL_DESCRIBE
#define ACCESS_OPEN NEEDS_NOTHING, ACL_OPERATION_UNKNOWN
#define API(key, name, access) [KP_API_SLOT(KP_API_##key)] = {ACCESS_##access},
#include "core/server/api/api_list.h"
#undef API
};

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
    if (message)
        *message = slice_str(
            arena_printf(&rq->arena, "%s needs %s on the cluster.", rq->ctx->api_name,
                         acl_code_name(ACL_FIELD_OPERATION, (int)table[KP_API_SLOT(rq->api_key)].operation)));
    if (throttle_ms)
        *throttle_ms = rq->throttle_ms;
    request_reply_end(rq, kp_message_encode(type, out, request_reply_begin(rq), rq->version));
}

// The context is a copy, because the request may outlive its connection or be read on another loop.
static void attach_acls(struct request *rq)
{
    const struct request_listener *l = rq->listener;
    const struct image *acls = l->controller ? controller_node_acls(l->controller_node) : request_image(rq);
    request_hold_acls(rq, acls);
    struct request_context *ctx = request_keep_context(rq);
    ctx->api_name = kp_apis[KP_API_SLOT(rq->api_key)].name;
    authorizer_attach(l->authorizer, acls, ctx);
}

request_handler *access_guard(struct request *rq, request_handler *handler)
{
    const struct access *access = &table[KP_API_SLOT(rq->api_key)];
    attach_acls(rq);
    if (access->kind == NEEDS_NOTHING)
        return handler;
    // Before the ACLs are loaded: clients retry after a lost connection, but not after a denial.
    if (!rq->acls)
        return authorize(rq->ctx, access->operation, ACL_CLUSTER, ACL_CLUSTER_NAME) ? handler : request_close;
    // A forwarded request comes through here again on the controller, which has the newest ACLs.
    if (access->kind == CHECKS_EACH_RESOURCE || handler == forward_handler ||
        authorize(rq->ctx, access->operation, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return handler;
    return rq->api->deny ? rq->api->deny : deny_whole_request;
}
