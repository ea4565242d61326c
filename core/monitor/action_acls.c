// SPDX-License-Identifier: Apache-2.0
// The actions that add and remove one ACL, whose fields are those of /api/v1/acls.
#include "core/metadata/acl_index.h"
#include "core/monitor/action.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/try_access_changes_request.h"
#include "core/security/acl.h"
#include "core/security/void_rules.h"

#define DELETE_ACLS_VERSION 3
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

static void finish_with_warnings(struct action *a)
{
    const struct void_findings *found = a->state;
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
    if (a->dry_run) {
        if (action_check_right(a, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
            finish_with_warnings(a);
        return;
    }
    action_send_json(a, ANY_BROKER, KP_API_CREATE_ACLS, 3,
                     json_pack("{s:[{s:i, s:s, s:i, s:s, s:s, s:i, s:i}]}", "creations", "resourceType",
                               acl.type, "resourceName", acl.resource, "resourcePatternType", acl.pattern,
                               "principal", a->subject, "host", acl.host, "operation", acl.operation,
                               "permissionType", acl.permission));
    action_then(a, finish_with_warnings);
}

static void check_removed(struct action *a)
{
    if (json_item(json_item(json_array_get(a->responses, 0), "filterResults", 0), "matchingAcls", 0))
        action_succeed(a);
    else
        action_refuse(a, 404, "not_found", "There is no such ACL.");
}

static void show_removal(struct action *a)
{
    const json_t *trial = json_array_get(a->responses, 0);
    const char *why = json_string_value(json_object_get(trial, "errorMessage"));
    if (json_number_of(trial, "errorCode") == KE_POLICY_VIOLATION && why)
        action_refuse(a, 409, kafka_error_name(KE_POLICY_VIOLATION), "%s", why);
    else
        action_show_impact(a, &(struct impact_change){IMPACT_ACLS, slice_str(a->subject), .amount = 1});
}

// A controller of an older release knows no trials, and has no guard either.
static void try_removal(struct action *a, const struct kp_delete_acls_request *removal)
{
    if (!action_check_right(a, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    size_t size = kp_delete_acls_request_size(removal, DELETE_ACLS_VERSION);
    uint8_t *body = arena_alloc(&a->arena, size);
    const struct kp_try_access_changes_request_step step = {
        .api_key = KP_API_DELETE_ACLS, .version = DELETE_ACLS_VERSION, .body = slice_of(body, size)};
    const struct kp_try_access_changes_request trial = {.steps = arena_dup(&a->arena, &step, sizeof step),
                                                        .steps_count = 1};
    a->ignores_failures = true;
    if (kp_message_encode_into(&kp_delete_acls_request_type, removal, body, DELETE_ACLS_VERSION) == 0)
        action_send(a, ANY_BROKER, KP_API_TRY_ACCESS_CHANGES, 0, arena_dup(&a->arena, &trial, sizeof trial));
    action_then(a, show_removal);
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
        try_removal(a, &removal);
        return;
    }
    action_send(a, ANY_BROKER, KP_API_DELETE_ACLS, DELETE_ACLS_VERSION,
                arena_dup(&a->arena, &removal, sizeof removal));
    action_then(a, check_removed);
}
