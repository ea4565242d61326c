// SPDX-License-Identifier: Apache-2.0
// kraft-admin acls explain: runs the server's own authorizer on the cluster's ACLs and a broker's settings.
#include "core/config/check.h"
#include "core/metadata/replay.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/metadata_record.h"
#include "core/security/authorizer.h"
#include "tools/kraft-admin/security/acls.h"

static struct admin_result fetch_settings(struct admin *a, struct authorizer *out)
{
    int err = kclient_refresh(a->client, &a->err);
    if (err)
        return admin_failure_of_call(a, err);
    if (a->client->brokers_count == 0)
        return admin_failure(a, "the cluster has no live broker");
    node_id broker = a->client->brokers[0].id;
    struct slice keys[] = {SLICE_LIT("super.users"), SLICE_LIT("allow.everyone.if.no.acl.found")};
    struct kp_describe_configs_request_describe_configs_resource resource = {
        .resource_type = CONFIG_RESOURCE_BROKER,
        .resource_name = slice_str(arena_printf(&a->arena, "%d", broker)),
        .configuration_keys = keys,
        .configuration_keys_count = 2};
    struct kp_describe_configs_request q = {.resources = &resource, .resources_count = 1};
    struct kp_describe_configs_response r;
    err = admin_call_node(a, broker, KP_API_DESCRIBE_CONFIGS, -1, &q, &r);
    if (err)
        return admin_failure_of_call(a, err);
    if (r.results_count != 1)
        return admin_failure(a, "broker %d did not describe its configs", broker);
    if (r.results->error_code)
        return admin_failure_of_refusal(a, SLICE_LIT("broker configs"), r.results->error_code,
                                        r.results->error_message);
    for (int32_t i = 0; i < r.results->configs_count; i++) {
        struct slice name = r.results->configs[i].name;
        struct slice value = r.results->configs[i].value;
        if (slice_is_null(value)) // as Apache Kafka does
            return admin_failure(a, "broker %d hides " SLICE_FMT ", which the decision depends on", broker,
                                 SLICE_ARG(name));
        if (slice_equal(name, keys[0]))
            out->super_users = value;
        else
            (void)config_read_bool(value, &out->allow_if_no_acl);
    }
    return ADMIN_SUCCESS;
}

enum acl_default acls_fetch_default(struct admin *a)
{
    struct authorizer settings = {0};
    struct admin_result result = fetch_settings(a, &settings);
    if (result.failed)
        return ACL_DEFAULT_UNKNOWN;
    return settings.allow_if_no_acl ? ACL_DEFAULT_ALLOWS : ACL_DEFAULT_DENIES;
}

static struct image *image_of(const struct acl_list *acls)
{
    struct image *empty = image_empty();
    struct image_builder *builder = image_builder_create(empty);
    image_unref(empty);
    for (int32_t id = 1; id <= acls->count; id++) {
        struct metadata_record r = {.type = METADATA_ACCESS_CONTROL_ENTRY,
                                    .body.access_control_entry = acl_record_of(&acls->items[id - 1])};
        struct errmsg unused; // any ACL with an id replays
        memcpy(r.body.access_control_entry.id.b, &id, sizeof id);
        (void)image_replay(builder, &r, id, 0, &unused);
    }
    return image_builder_finish(builder);
}

static const char *reason(const struct acl_decision *decision, const struct acl_list *acls)
{
    switch (decision->rule) {
    case RULE_SUPER_USER:
        return "the principal is in super.users";
    case RULE_MATCHING_ACL:
        return "the ACL marked with * decides";
    case RULE_DEFAULT_ALLOW:
        return "the resource has no ACLs and allow.everyone.if.no.acl.found is true";
    case RULE_NEEDS_GRANT:
        return "allow.everyone.if.no.acl.found gives no right on users and delegation tokens";
    default:
        return acls->count > 0 ? "none of the resource's ACLs allows it" : "the resource has no ACLs";
    }
}

// `acls` are those that cover the question's resource.
static json_t *explain(struct authorizer *authorizer, const struct image_acl *question,
                       const struct acl_list *acls)
{
    struct image *image = image_of(acls);
    struct acl_principal principal = acl_principal_parse(question->principal);
    struct request_context ctx = {
        .principal_type = principal.type, .principal_name = principal.name, .client_host = question->host};
    authorizer_attach(authorizer, image, &ctx);
    struct acl_decision decision =
        authorizer_decide(&ctx, (enum acl_operation)question->operation,
                          (enum acl_resource)question->resource_type, question->resource);
    json_t *rows = json_array();
    for (int32_t i = 0; i < acls->count; i++) {
        json_t *row = acls_row(&acls->items[i]);
        json_object_set_new(row, "decides",
                            json_boolean(decision.acl && acl_compare(decision.acl, &acls->items[i]) == 0));
        json_array_append_new(rows, row);
    }
    json_t *answer = acls_row(question);
    json_object_del(answer, "pattern_type");
    json_object_del(answer, "permission");
    json_object_update_new(answer, json_pack("{s:b, s:s, s:s, s:o}", "allowed", decision.allowed, "rule",
                                             acl_rule_name(decision.rule), "reason", reason(&decision, acls),
                                             "acls", rows));
    image_unref(image);
    return answer;
}

static int check_question(struct admin *a, const struct image_acl *q)
{
    if (slice_is_null(q->resource) || slice_is_null(q->principal) || q->operation <= ACL_ALL)
        return admin_usage(a, "give --principal, a specific --operation and a resource such as --topic NAME");
    if (!slice_is_null(q->host) && !acl_host_is_address_or_block(q->host))
        return admin_usage(a, "--host must be an IP address");
    return ADMIN_OK;
}

int acls_explain(struct admin *a)
{
    static const struct view view = {.line = "{principal} is {allowed?allowed:denied} {operation} on "
                                             "{resource_type} {name} from {host|an unlisted host}: {reason}",
                                     .rows = "acls",
                                     .columns = {{"", "{decides?*:}"}, ACL_COLUMNS}};
    struct acl_list questions;
    struct authorizer authorizer = {0};
    int status = acls_from_options(a, &questions);
    for (int32_t i = 0; status == ADMIN_OK && i < questions.count; i++)
        status = check_question(a, &questions.items[i]);
    status = status ? status : admin_report(a, fetch_settings(a, &authorizer));
    json_t *answers = json_array();
    for (int32_t i = 0; status == ADMIN_OK && i < questions.count; i++) {
        const struct image_acl *q = &questions.items[i];
        struct image_acl covering = {.resource_type = q->resource_type,
                                     .resource = q->resource,
                                     .pattern_type = ACL_PATTERN_MATCH,
                                     .operation = ACL_OPERATION_ANY,
                                     .permission = ACL_PERMISSION_ANY};
        struct acl_list acls;
        status = admin_report(a, acls_fetch(a, &(struct acl_list){&covering, 1}, &acls));
        if (status == ADMIN_OK)
            json_array_append_new(answers, explain(&authorizer, q, &acls));
    }
    if (status == ADMIN_OK)
        return admin_print(a, answers, &view);
    json_decref(answers);
    return status;
}
