// SPDX-License-Identifier: Apache-2.0
// Asks the authorizer, if there is one, logs its decisions, and notes the rights that are used.
#include "core/security/authorize.h"

#include "core/security/audit.h"
#include "core/security/authorizer.h"
#include "core/security/used_rights.h"

// No ACL takes a right from a super user.
static void note_use(const struct request_context *ctx, const struct acl_need *need)
{
    struct authorizer *a = ctx->authorizer;
    if (a->used && !ctx->super_user)
        used_rights_note(a->used, ctx, need, ctx->received ? ctx->received : a->clock(a->node));
}

static bool check(const struct request_context *ctx, const struct acl_need *need)
{
    if (!authorizer_allows_alternative(ctx, need)) {
        struct acl_decision decision = authorizer_decide_need(ctx, need);
        audit_decision(ctx, need->operation, need->resource,
                       need->scope == NEED_ANY ? SLICE_LIT("<any>") : need->name, &decision);
        if (!decision.allowed)
            return false;
    }
    note_use(ctx, need);
    return true;
}

bool authorize(const struct request_context *ctx, enum acl_operation operation, enum acl_resource resource,
               struct slice name)
{
    return !ctx->authorizer || check(ctx, &(struct acl_need){operation, resource, .name = name});
}

bool authorize_either(const struct request_context *ctx, enum acl_operation on_cluster,
                      enum acl_operation operation, enum acl_resource resource, struct slice name)
{
    return !ctx->authorizer ||
           check(ctx, &(struct acl_need){operation, resource, name, NEED_NAMED, on_cluster});
}

void authorize_note_listing(const struct request_context *ctx, enum acl_operation on_cluster,
                            enum acl_resource resource)
{
    if (ctx->authorizer)
        note_use(ctx, &(struct acl_need){ACL_DESCRIBE, resource, SLICE_NULL, NEED_LISTING, on_cluster});
}

bool authorize_quiet(const struct request_context *ctx, enum acl_operation operation,
                     enum acl_resource resource, struct slice name)
{
    return !ctx->authorizer || authorizer_decide(ctx, operation, resource, name).allowed;
}

bool authorize_explicit(const struct request_context *ctx, enum acl_operation operation)
{
    return !ctx || !ctx->authorizer ||
           check(ctx, &(struct acl_need){operation, ACL_CLUSTER, ACL_CLUSTER_NAME, .scope = NEED_EXPLICIT});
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

bool authorize_any(const struct request_context *ctx, enum acl_operation on_cluster,
                   enum acl_operation operation, enum acl_resource resource)
{
    return !ctx->authorizer ||
           check(ctx, &(struct acl_need){operation, resource, SLICE_NULL, NEED_ANY, on_cluster});
}

bool authorize_topic_creation(const struct request_context *ctx, struct slice topic)
{
    return authorize_either(ctx, ACL_CREATE, ACL_CREATE, ACL_TOPIC, topic);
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
