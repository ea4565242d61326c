// SPDX-License-Identifier: Apache-2.0
// The actions that add and remove one ACL, whose fields are those of /api/v1/acls.
#include "core/metadata/acl_index.h"
#include "core/console/action.h"
#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/try_access_changes_request.h"
#include "core/security/acl.h"
#include "core/security/void_rules.h"

#define ACLS_VERSION 3
#define PATTERN_LITERAL 3 // the codes below it match several patterns

struct acl_input {
    const char *resource, *host;
    int type, pattern, operation, permission;
};

// False: refused. So are the codes of filters, which could remove more than one ACL.
static bool read_acl(struct action *a, struct acl_input *acl)
{
    const char *type = NULL, *operation = NULL, *pattern = "literal", *permission = "allow";
    acl->host = "*";
    if (!action_read(a, "{s:s, s:s, s:s, s?s, s?s, s?s}", "resource_type", &type, "resource", &acl->resource,
                     "operation", &operation, "pattern", &pattern, "permission", &permission, "host",
                     &acl->host))
        return false;
    acl->type = (uint8_t)acl_code_parse(ACL_FIELD_RESOURCE, type);
    acl->pattern = (uint8_t)acl_code_parse(ACL_FIELD_PATTERN, pattern);
    acl->operation = (uint8_t)acl_code_parse(ACL_FIELD_OPERATION, operation);
    acl->permission = (uint8_t)acl_code_parse(ACL_FIELD_PERMISSION, permission);
    const char *wrong = acl->type <= ACL_RESOURCE_ANY           ? "resource_type"
                        : acl->pattern < PATTERN_LITERAL        ? "pattern"
                        : acl->operation <= ACL_OPERATION_ANY   ? "operation"
                        : acl->permission <= ACL_PERMISSION_ANY ? "permission"
                                                                : NULL;
    if (wrong)
        action_refuse(a, 400, "malformed", "An ACL cannot have this %s.", wrong);
    return !wrong;
}

// A controller of an older release knows no trials, and has no guard either.
static void try_change(struct action *a, int16_t api, const void *request, action_step *next)
{
    if (!action_check_right(a, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    const struct kp_message_type *type = kp_message_of_api(api, KP_REQUEST);
    size_t size = kp_message_size(type, request, ACLS_VERSION);
    uint8_t *body = arena_alloc(&a->arena, size);
    const struct kp_try_access_changes_request_step step = {
        .api_key = api, .version = ACLS_VERSION, .body = slice_of(body, size)};
    const struct kp_try_access_changes_request trial = {.steps = arena_dup(&a->arena, &step, sizeof step),
                                                        .steps_count = 1};
    a->ignores_failures = true;
    if (kp_message_encode_into(type, request, body, ACLS_VERSION) == 0)
        action_send(a, ANY_BROKER, KP_API_TRY_ACCESS_CHANGES, 0, arena_dup(&a->arena, &trial, sizeof trial));
    action_then(a, next);
}

// False: refused.
static bool has_passed_trial(struct action *a)
{
    const json_t *trial = json_array_get(a->responses, 0);
    const char *why = json_string_value(json_object_get(trial, "errorMessage"));
    json_int_t code = json_number_of(trial, "errorCode");
    if (!why || (code != KE_POLICY_VIOLATION && code != KE_CLUSTER_AUTHORIZATION_FAILED))
        return true;
    if (code == KE_POLICY_VIOLATION)
        action_refuse(a, 409, kafka_error_name(KE_POLICY_VIOLATION), "%s", why);
    else
        action_refuse(a, 403, "denied", "%s", why);
    return false;
}

static void finish_with_warnings(struct action *a)
{
    const struct void_findings *found = a->state;
    if (a->dry_run && !has_passed_trial(a))
        return;
    json_t *warnings = json_array();
    for (int i = 0; i < found->count; i++)
        json_array_append_new(warnings, json_string(found->sentences[i]));
    action_finish(a, json_pack("{s:o}", "warnings", warnings));
}

void action_add_acl(struct action *a)
{
    struct acl_input acl;
    if (!read_acl(a, &acl))
        return;
    if (!acl_host_is_address_or_block(slice_str(acl.host)) && strcmp(acl.host, "*") != 0) {
        action_refuse(a, 400, "malformed",
                      "The host must be an IP address, a CIDR block or *. A name never matches.");
        return;
    }
    const struct image_acl added = {.resource_type = (int8_t)acl.type,
                                    .resource = slice_str(acl.resource),
                                    .pattern_type = (int8_t)acl.pattern,
                                    .principal = slice_str(a->subject),
                                    .host = slice_str(acl.host),
                                    .operation = (int8_t)acl.operation,
                                    .permission = (int8_t)acl.permission};
    a->state = arena_zalloc(&a->arena, sizeof(struct void_findings));
    void_rules_check_acls(&added, 1, a->state);
    const struct kp_create_acls_request_acl_creation creation = {.resource_type = added.resource_type,
                                                                 .resource_name = added.resource,
                                                                 .resource_pattern_type = added.pattern_type,
                                                                 .principal = added.principal,
                                                                 .host = added.host,
                                                                 .operation = added.operation,
                                                                 .permission_type = added.permission};
    const struct kp_create_acls_request request = {
        .creations = arena_dup(&a->arena, &creation, sizeof creation), .creations_count = 1};
    if (a->dry_run) {
        try_change(a, KP_API_CREATE_ACLS, &request, finish_with_warnings);
        return;
    }
    action_send(a, ANY_BROKER, KP_API_CREATE_ACLS, ACLS_VERSION,
                arena_dup(&a->arena, &request, sizeof request));
    action_then(a, finish_with_warnings);
}

static void check_removed(struct action *a)
{
    if (json_item(json_item(json_array_get(a->responses, 0), "filterResults", 0), "matchingAcls", 0))
        action_succeed(a);
    else
        action_refuse(a, 404, "not_found", "There is no such ACL.");
}

struct kept_acls {
    const struct image_acl *removed;
    struct image_acl *items; // NULL: only count them
    int32_t count;
};

static int keep_other(const struct image_acl *acl, void *data)
{
    struct kept_acls *kept = data;
    if (acl_compare(acl, kept->removed) == 0)
        return 0;
    if (kept->items)
        kept->items[kept->count] = *acl;
    kept->count++;
    return 0;
}

static void show_removal(struct action *a)
{
    struct kept_acls kept = {.removed = a->state};
    if (!has_passed_trial(a))
        return;
    bool allows = a->monitor->config->authorizer && a->monitor->config->allow_if_no_acl;
    if (allows) {
        (void)image_acl_each(a->image, keep_other, &kept);
        kept.items = arena_alloc(&a->arena, ((size_t)kept.count + 1) * sizeof *kept.items);
        kept.count = 0;
        (void)image_acl_each(a->image, keep_other, &kept);
    }
    const struct acl_removal removal = {allows ? ACL_DEFAULT_ALLOWS : ACL_DEFAULT_DENIES, kept.removed,
                                        kept.items, 1, kept.count};
    action_show_impact(
        a, &(struct impact_change){IMPACT_ACLS, slice_str(a->subject), .amount = 1, .acls = removal});
}

void action_remove_acl(struct action *a)
{
    struct acl_input acl;
    if (!read_acl(a, &acl))
        return;
    const struct kp_delete_acls_request_delete_acls_filter filter = {
        .resource_type_filter = (int8_t)acl.type,
        .resource_name_filter = slice_str(acl.resource),
        .pattern_type_filter = (int8_t)acl.pattern,
        .principal_filter = slice_str(a->subject),
        .host_filter = slice_str(acl.host),
        .operation = (int8_t)acl.operation,
        .permission_type = (int8_t)acl.permission};
    const struct kp_delete_acls_request removal = {.filters = arena_dup(&a->arena, &filter, sizeof filter),
                                                   .filters_count = 1};
    if (a->dry_run) {
        a->state = arena_dup(&a->arena, &ACL_FILTER_OF(&filter), sizeof(struct image_acl));
        try_change(a, KP_API_DELETE_ACLS, &removal, show_removal);
        return;
    }
    action_send(a, ANY_BROKER, KP_API_DELETE_ACLS, ACLS_VERSION,
                arena_dup(&a->arena, &removal, sizeof removal));
    action_then(a, check_removed);
}
