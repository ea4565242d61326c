// SPDX-License-Identifier: Apache-2.0
// Decides by super user, then DENY, then ALLOW, then the default.
#include "core/security/authorizer.h"

#include "core/metadata/acl_index.h"

#define EVERYONE ((struct acl_principal){SLICE_LIT("User"), SLICE_LIT("*")})
#define WILDCARD SLICE_LIT("*")

// A question, and what the ACLs read so far say about it.
struct search {
    const struct request_context *ctx;
    enum acl_operation operation;
    enum acl_resource resource;
    const struct image_acl *deny, *allow; // the first that matched
    bool resource_has_acls;               // for any principal and operation
};

const char *acl_rule_name(enum acl_rule rule)
{
    static const char *const names[] = {
        [RULE_SUPER_USER] = "SuperUser",     [RULE_NOT_LOADED] = "AclsNotLoaded",
        [RULE_MATCHING_ACL] = "MatchingAcl", [RULE_DEFAULT_ALLOW] = "DefaultAllow",
        [RULE_DEFAULT_DENY] = "DefaultDeny", [RULE_NEEDS_GRANT] = "NeedsGrant",
    };
    return names[rule];
}

bool authorizer_next_super_user(struct slice *list, struct slice *principal)
{
    if (list->len == 0)
        return false;
    const uint8_t *semicolon = memchr(list->data, ';', list->len);
    size_t start = 0;
    size_t end = semicolon ? (size_t)(semicolon - list->data) : list->len;
    size_t used = semicolon ? end + 1 : end;
    while (start < end && list->data[start] <= ' ')
        start++;
    while (start < end && list->data[end - 1] <= ' ')
        end--;
    *principal = slice_of(list->data + start, end - start);
    *list = slice_of(list->data + used, list->len - used);
    return true;
}

static bool is_super_user(struct slice list, const struct request_context *ctx)
{
    for (struct slice text; authorizer_next_super_user(&list, &text);) {
        struct acl_principal p = acl_principal_parse(text);
        if (slice_equal(p.name, ctx->principal_name) && slice_equal(p.type, ctx->principal_type))
            return true;
    }
    return false;
}

void authorizer_attach(struct authorizer *authorizer, const struct image *acls, struct request_context *ctx)
{
    ctx->authorizer = authorizer;
    ctx->acls = acls;
    ctx->super_user = is_super_user(authorizer->super_users, ctx);
}

static struct acl_principal principal_of(const struct request_context *ctx)
{
    return (struct acl_principal){ctx->principal_type, ctx->principal_name};
}

static bool names_operation(const struct image_acl *acl, enum acl_operation operation)
{
    return acl->operation == ACL_ALL || acl->operation == (int8_t)operation;
}

static void search_principal(struct search *s, struct acl_key key, struct acl_principal principal)
{
    key.principal = principal;
    const struct pmap *acls = acl_index_find(s->ctx->acls, &key);
    if (!acls)
        return;
    struct pmap_iter it;
    pmap_iter_init(&it, acls);
    for (const struct image_acl *acl; (acl = pmap_iter_next(&it)) != NULL;) {
        bool allows = acl->permission == ACL_ALLOW;
        const struct image_acl **found = allows ? &s->allow : &s->deny;
        if (!*found &&
            (names_operation(acl, s->operation) ||
             (allows && acl_operation_implies(acl->operation, s->operation))) &&
            acl_host_matches(acl->host, s->ctx->client_host))
            *found = acl;
    }
}

static void search_pattern(struct search *s, enum acl_pattern pattern, struct slice name)
{
    struct acl_key key = {
        .resource_type = (int8_t)s->resource, .pattern_type = (int8_t)pattern, .name = name};
    if (!acl_index_find(s->ctx->acls, &key))
        return;
    s->resource_has_acls = true;
    search_principal(s, key, principal_of(s->ctx));
    search_principal(s, key, EVERYONE);
}

static void search_prefixes(struct search *s, struct slice name)
{
    for (size_t length = 0; (length = acl_index_next_prefix(s->ctx->acls, length)) <= name.len;)
        search_pattern(s, ACL_PREFIXED, slice_of(name.data, length));
}

static enum acl_rule default_rule(const struct search *s, bool guards_secrets)
{
    if (s->resource_has_acls || !s->ctx->authorizer->allow_if_no_acl)
        return RULE_DEFAULT_DENY;
    return guards_secrets && s->ctx->standing != STANDING_NODE ? RULE_NEEDS_GRANT : RULE_DEFAULT_ALLOW;
}

static struct acl_decision decide(const struct request_context *ctx, enum acl_operation operation,
                                  enum acl_resource resource, struct slice name, bool guards_secrets)
{
    if (ctx->super_user)
        return (struct acl_decision){true, RULE_SUPER_USER, NULL};
    if (!ctx->acls)
        return (struct acl_decision){false, RULE_NOT_LOADED, NULL};
    struct search s = {.ctx = ctx, .operation = operation, .resource = resource};
    search_pattern(&s, ACL_LITERAL, name);
    search_prefixes(&s, name);
    search_pattern(&s, ACL_LITERAL, WILDCARD);
    if (s.deny || s.allow)
        return (struct acl_decision){!s.deny, RULE_MATCHING_ACL, s.deny ? s.deny : s.allow};
    enum acl_rule rule = default_rule(&s, guards_secrets);
    return (struct acl_decision){rule == RULE_DEFAULT_ALLOW, rule, NULL};
}

static bool is_identity(enum acl_resource resource)
{
    return resource == ACL_USER || resource == ACL_DELEGATION_TOKEN;
}

struct acl_decision authorizer_decide(const struct request_context *ctx, enum acl_operation operation,
                                      enum acl_resource resource, struct slice name)
{
    bool poses_as_node = operation == ACL_CLUSTER_ACTION && ctx->standing == STANDING_STRANGER;
    return decide(ctx, operation, resource, name, is_identity(resource) || poses_as_node);
}

struct acl_decision authorizer_decide_explicit(const struct request_context *ctx,
                                               enum acl_operation operation)
{
    return decide(ctx, operation, ACL_CLUSTER, ACL_CLUSTER_NAME, true);
}

bool authorizer_acl_guards_secrets(const struct image_acl *acl)
{
    if (acl->resource_type != ACL_CLUSTER)
        return is_identity((enum acl_resource)acl->resource_type);
    return names_operation(acl, ACL_ALTER) || names_operation(acl, ACL_ALTER_CONFIGS) ||
           names_operation(acl, ACL_CLUSTER_ACTION);
}

// Whether a DENY covers every name that `allow` covers.
static bool is_overruled(struct search s, const struct image_acl *allow)
{
    bool literal = allow->pattern_type == ACL_LITERAL;
    search_pattern(&s, ACL_LITERAL, WILDCARD);
    if (literal)
        search_pattern(&s, ACL_LITERAL, allow->resource);
    if (!literal || !slice_equal(allow->resource, WILDCARD))
        search_prefixes(&s, allow->resource);
    return s.deny != NULL;
}

static const struct image_acl *find_effective_allow(struct search s, struct acl_principal principal,
                                                    bool implied)
{
    struct acl_key key = {.resource_type = (int8_t)s.resource, .principal = principal};
    const struct pmap *acls = acl_index_find(s.ctx->acls, &key);
    if (!acls)
        return NULL;
    struct pmap_iter it;
    pmap_iter_init(&it, acls);
    for (const struct image_acl *acl; (acl = pmap_iter_next(&it)) != NULL;)
        if (acl->permission == ACL_ALLOW &&
            (names_operation(acl, s.operation) ||
             (implied && acl_operation_implies(acl->operation, s.operation))) &&
            acl_host_matches(acl->host, s.ctx->client_host) && !is_overruled(s, acl))
            return acl;
    return NULL;
}

static struct acl_decision decide_any(const struct request_context *ctx, const struct acl_need *need)
{
    // Kafka tries this very name first, which settles super users and the default.
    struct acl_decision first =
        authorizer_decide(ctx, need->operation, need->resource, SLICE_LIT("hardcode"));
    if (first.allowed || !ctx->acls)
        return first;
    struct search s = {.ctx = ctx, .operation = need->operation, .resource = need->resource};
    bool implied = need->scope == NEED_LISTING;
    const struct image_acl *acl = find_effective_allow(s, principal_of(ctx), implied);
    if (!acl)
        acl = find_effective_allow(s, EVERYONE, implied);
    return acl ? (struct acl_decision){true, RULE_MATCHING_ACL, acl} : first;
}

bool authorizer_allows_alternative(const struct request_context *ctx, const struct acl_need *need)
{
    return need->alternative != ACL_NO_ALTERNATIVE &&
           authorizer_decide(ctx, need->alternative, ACL_CLUSTER, ACL_CLUSTER_NAME).allowed;
}

struct acl_decision authorizer_decide_need(const struct request_context *ctx, const struct acl_need *need)
{
    if (need->scope == NEED_ANY || need->scope == NEED_LISTING)
        return decide_any(ctx, need);
    if (need->scope == NEED_EXPLICIT)
        return authorizer_decide_explicit(ctx, need->operation);
    return authorizer_decide(ctx, need->operation, need->resource, need->name);
}
