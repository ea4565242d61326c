// SPDX-License-Identifier: Apache-2.0
// The actions that add and remove one ACL, whose fields are those of /api/v1/acls.
#include "core/metadata/acl_index.h"
#include "core/console/action.h"
#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/try_access_changes_request.h"
#include "core/protocol/json.h"
#include "core/security/acl.h"
#include "core/security/lost_rights.h"
#include "core/security/void_rules.h"

#define ACLS_VERSION 3

struct acl_action {
    struct image_acl added, removed; // one that the action lacks has no resource type
    struct void_findings findings;   // of `added`
};

// False: refused. So are the codes of filters, which could remove more than one ACL.
static bool read_acl(struct action *a, json_t *input, const char *principal, struct image_acl *acl)
{
    const char *type, *resource, *operation, *pattern = "literal", *permission = "allow", *host = "*";
    json_error_t error;
    if (json_unpack_ex(input, &error, JSON_STRICT, "{s:s, s:s, s:s, s?s, s?s, s?s}", "resource_type", &type,
                       "resource", &resource, "operation", &operation, "pattern", &pattern, "permission",
                       &permission, "host", &host) != 0) {
        action_refuse(a, 400, "malformed", "The fields do not fit an ACL: %s.", error.text);
        return false;
    }
    *acl = (struct image_acl){.resource_type = acl_code_parse(ACL_FIELD_RESOURCE, type),
                              .resource = arena_dup_slice(&a->arena, slice_str(resource)),
                              .pattern_type = acl_code_parse(ACL_FIELD_PATTERN, pattern),
                              .principal = arena_dup_slice(&a->arena, slice_str(principal)),
                              .host = arena_dup_slice(&a->arena, slice_str(host)),
                              .operation = acl_code_parse(ACL_FIELD_OPERATION, operation),
                              .permission = acl_code_parse(ACL_FIELD_PERMISSION, permission)};
    const char *wrong = acl->resource_type <= ACL_RESOURCE_ANY  ? "resource_type"
                        : acl->pattern_type < ACL_LITERAL       ? "pattern"
                        : acl->operation <= ACL_OPERATION_ANY   ? "operation"
                        : acl->permission <= ACL_PERMISSION_ANY ? "permission"
                                                                : NULL;
    if (wrong)
        action_refuse(a, 400, "malformed", "An ACL cannot have this %s.", wrong);
    return !wrong;
}

// An edit adds one ACL and then removes another. Its dry run judges both together. False: refused.
static bool read_replaced(struct action *a, struct image_acl *acl)
{
    json_t *old = json_incref(json_object_get(a->input, "replaces"));
    if (!old)
        return true;
    json_object_del(a->input, "replaces");
    const char *given = json_string_value(json_object_get(old, "principal"));
    const char *principal = given && a->dry_run ? arena_printf(&a->arena, "%s", given) : NULL;
    json_object_del(old, "principal");
    if (!principal)
        action_refuse(a, 400, "malformed", "The field replaces is an ACL, and goes with dry_run.");
    bool is_read = principal && read_acl(a, old, principal, acl);
    json_decref(old);
    return is_read;
}

// A controller of Kafka knows no trials, and has no guard either.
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

static json_t *warnings_of(const struct acl_action *s)
{
    json_t *warnings = json_array();
    for (int i = 0; i < s->findings.count; i++)
        json_array_append_new(warnings, json_string(s->findings.sentences[i]));
    return json_pack("{s:o}", "warnings", warnings);
}

// ---- the dry run, from its last step to its first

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

static struct acl_removal removal_of(struct action *a, const struct acl_action *s)
{
    if (!s->removed.resource_type || !a->monitor->config->authorizer || !a->monitor->config->allow_if_no_acl)
        return (struct acl_removal){ACL_DEFAULT_DENIES};
    struct kept_acls kept = {.removed = &s->removed};
    (void)image_acl_each(a->image, keep_other, &kept);
    kept.items = arena_alloc(&a->arena, ((size_t)kept.count + 1) * sizeof *kept.items);
    kept.count = 0;
    (void)image_acl_each(a->image, keep_other, &kept);
    if (s->added.resource_type)
        kept.items[kept.count++] = s->added;
    return (struct acl_removal){ACL_DEFAULT_ALLOWS, &s->removed, kept.items, 1, kept.count};
}

static struct acl_denials denials_of(struct action *a)
{
    lost_rights_answer *answers =
        arena_alloc(&a->arena, (json_array_size(a->responses) + 1) * sizeof *answers);
    size_t count = 0;
    struct errmsg unused; // that node counts as not asked
    for (size_t i = 0; i < json_array_size(a->responses); i++)
        count +=
            kp_message_from_json(kp_message_of_api(KP_API_DESCRIBE_LOST_RIGHTS, KP_RESPONSE), &answers[count],
                                 json_array_get(a->responses, i), 0, KP_JSON_LOOSE, &a->arena, &unused) == 0;
    return acl_denials_of(answers, count);
}

static void show_impact(struct action *a)
{
    const struct acl_action *s = a->state;
    bool adds = s->added.resource_type != 0;
    struct impact_change change = {IMPACT_ACLS, slice_str(a->subject), .amount = !adds,
                                   .acls = removal_of(a, s), .denials = denials_of(a)};
    json_t *result = adds ? warnings_of(s) : json_object();
    json_object_set_new(result, "destroys", json_pack("[o*]", impact_assess(&change)));
    acl_denials_fini(&change.denials);
    action_finish(a, result);
}

static void ask_for_denials(struct action *a)
{
    const struct acl_action *s = a->state;
    if (!has_passed_trial(a))
        return;
    lost_rights_question q = {.changes = arena_alloc(&a->arena, 2 * sizeof *q.changes)};
    if (s->added.resource_type)
        q.changes[q.changes_count++] = lost_rights_change(&s->added, false);
    if (s->removed.resource_type)
        q.changes[q.changes_count++] = lost_rights_change(&s->removed, true);
    q.relay = true;
    for (const struct image_broker *b = NULL; (b = image_broker_next(a->image, b));) {
        if (b->fenced)
            continue;
        action_send(a, b->id, KP_API_DESCRIBE_LOST_RIGHTS, 0, arena_dup(&a->arena, &q, sizeof q));
        q.relay = false;
    }
    action_then(a, show_impact);
}

// ---- the actions

static void finish_with_warnings(struct action *a)
{
    action_finish(a, warnings_of(a->state));
}

void action_add_acl(struct action *a)
{
    struct acl_action *s = a->state = arena_zalloc(&a->arena, sizeof *s);
    const struct image_acl *acl = &s->added;
    if (!read_replaced(a, &s->removed) || !read_acl(a, a->input, a->subject, &s->added))
        return;
    if (!acl_host_is_address_or_block(acl->host) && !slice_equal_str(acl->host, "*")) {
        action_refuse(a, 400, "malformed",
                      "The host must be an IP address, a CIDR block or *. A name never matches.");
        return;
    }
    void_rules_check_acls(acl, 1, &s->findings);
    const struct kp_create_acls_request_acl_creation creation = {.resource_type = acl->resource_type,
                                                                 .resource_name = acl->resource,
                                                                 .resource_pattern_type = acl->pattern_type,
                                                                 .principal = acl->principal,
                                                                 .host = acl->host,
                                                                 .operation = acl->operation,
                                                                 .permission_type = acl->permission};
    const struct kp_create_acls_request request = {
        .creations = arena_dup(&a->arena, &creation, sizeof creation), .creations_count = 1};
    if (a->dry_run) {
        try_change(a, KP_API_CREATE_ACLS, &request, ask_for_denials);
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

void action_remove_acl(struct action *a)
{
    struct acl_action *s = a->state = arena_zalloc(&a->arena, sizeof *s);
    const struct image_acl *acl = &s->removed;
    if (!read_acl(a, a->input, a->subject, &s->removed))
        return;
    const struct kp_delete_acls_request_delete_acls_filter filter = {.resource_type_filter =
                                                                         acl->resource_type,
                                                                     .resource_name_filter = acl->resource,
                                                                     .pattern_type_filter = acl->pattern_type,
                                                                     .principal_filter = acl->principal,
                                                                     .host_filter = acl->host,
                                                                     .operation = acl->operation,
                                                                     .permission_type = acl->permission};
    const struct kp_delete_acls_request removal = {.filters = arena_dup(&a->arena, &filter, sizeof filter),
                                                   .filters_count = 1};
    if (a->dry_run) {
        try_change(a, KP_API_DELETE_ACLS, &removal, ask_for_denials);
        return;
    }
    action_send(a, ANY_BROKER, KP_API_DELETE_ACLS, ACLS_VERSION,
                arena_dup(&a->arena, &removal, sizeof removal));
    action_then(a, check_removed);
}
