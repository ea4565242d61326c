// SPDX-License-Identifier: Apache-2.0
// The actions that add and remove one ACL, whose fields are those of /api/v1/acls.
#include "core/monitor/action.h"
#include "core/security/acl.h"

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
    action_send_json(a, ANY_BROKER, KP_API_CREATE_ACLS, 3,
                     json_pack("{s:[{s:i, s:s, s:i, s:s, s:s, s:i, s:i}]}", "creations", "resourceType",
                               acl.type, "resourceName", acl.resource, "resourcePatternType", acl.pattern,
                               "principal", a->subject, "host", acl.host, "operation", acl.operation,
                               "permissionType", acl.permission));
    action_then(a, action_succeed);
}

static void check_removed(struct action *a)
{
    if (json_item(json_item(json_array_get(a->responses, 0), "filterResults", 0), "matchingAcls", 0))
        action_succeed(a);
    else
        action_refuse(a, 404, "not_found", "There is no such ACL.");
}

void action_remove_acl(struct action *a)
{
    struct acl_input acl;
    if (!read_acl(a, &acl))
        return;
    if (a->dry_run) {
        if (action_check_right(a, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
            action_show_impact(a, &(struct impact_change){IMPACT_ACLS, slice_str(a->subject), .amount = 1});
        return;
    }
    action_send_json(a, ANY_BROKER, KP_API_DELETE_ACLS, 3,
                     json_pack("{s:[{s:i, s:s, s:i, s:s, s:s, s:i, s:i}]}", "filters", "resourceTypeFilter",
                               acl.type, "resourceNameFilter", acl.resource, "patternTypeFilter", acl.pattern,
                               "principalFilter", a->subject, "hostFilter", acl.host, "operation",
                               acl.operation, "permissionType", acl.permission));
    action_then(a, check_removed);
}
