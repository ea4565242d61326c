// SPDX-License-Identifier: Apache-2.0
// Asks the authorizer, if there is one, and logs its decisions.
#include "core/security/authorize.h"

#include "core/security/audit.h"
#include "core/security/authorizer.h"

bool authorize(const struct request_context *ctx, enum acl_operation operation, enum acl_resource resource,
               struct slice name)
{
    if (!ctx->authorizer)
        return true;
    struct acl_decision decision = authorizer_decide(ctx, operation, resource, name);
    audit_decision(ctx, operation, resource, name, &decision);
    return decision.allowed;
}

bool authorize_quiet(const struct request_context *ctx, enum acl_operation operation,
                     enum acl_resource resource, struct slice name)
{
    return !ctx->authorizer || authorizer_decide(ctx, operation, resource, name).allowed;
}

bool authorize_explicit(const struct request_context *ctx, enum acl_operation operation)
{
    if (!ctx || !ctx->authorizer)
        return true;
    struct acl_decision decision = authorizer_decide_explicit(ctx, operation);
    audit_decision(ctx, operation, ACL_CLUSTER, ACL_CLUSTER_NAME, &decision);
    return decision.allowed;
}

bool authorize_explicit_quiet(const struct request_context *ctx, enum acl_operation operation)
{
    return !ctx->authorizer || authorizer_decide_explicit(ctx, operation).allowed;
}

struct slice authorize_explicit_advice(const char *deed, enum acl_operation operation, struct arena *arena)
{
    return slice_str(arena_printf(arena,
                                  "%s needs an ACL for %s on the cluster, or a principal in super.users. "
                                  "allow.everyone.if.no.acl.found hands out no identity and no secret.",
                                  deed, acl_code_name(ACL_FIELD_OPERATION, (int)operation)));
}

bool authorize_any(const struct request_context *ctx, enum acl_operation operation,
                   enum acl_resource resource)
{
    if (!ctx->authorizer)
        return true;
    struct acl_decision decision = authorizer_decide_any(ctx, operation, resource);
    audit_decision(ctx, operation, resource, SLICE_LIT("<any>"), &decision);
    return decision.allowed;
}

bool authorize_topic_creation(const struct request_context *ctx, struct slice topic)
{
    return authorize_quiet(ctx, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
           authorize(ctx, ACL_CREATE, ACL_TOPIC, topic);
}

static int32_t operations_of(enum acl_resource resource)
{
    int32_t common = 1 << ACL_DESCRIBE | 1 << ACL_DESCRIBE_CONFIGS | 1 << ACL_ALTER_CONFIGS;
    if (resource == ACL_TOPIC)
        return common | 1 << ACL_READ | 1 << ACL_WRITE | 1 << ACL_CREATE | 1 << ACL_DELETE | 1 << ACL_ALTER;
    if (resource == ACL_GROUP)
        return common | 1 << ACL_READ | 1 << ACL_DELETE;
    return common | 1 << ACL_CREATE | 1 << ACL_ALTER | 1 << ACL_CLUSTER_ACTION | 1 << ACL_IDEMPOTENT_WRITE;
}

int32_t authorized_operations(const struct request_context *ctx, enum acl_resource resource,
                              struct slice name)
{
    int32_t bits = operations_of(resource);
    if (!ctx->authorizer)
        return bits;
    for (enum acl_operation operation = ACL_READ; bits >> operation != 0; operation++)
        if ((bits >> operation & 1) && !authorize_quiet(ctx, operation, resource, name))
            bits &= ~(1 << operation);
    return bits & 1 << ACL_DESCRIBE ? bits : 0;
}
