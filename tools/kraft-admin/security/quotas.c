// SPDX-License-Identifier: Apache-2.0
// kraft-admin quotas: lists, sets and removes quotas of users, client ids and IP addresses.
#include "tools/kraft-admin/security/quotas.h"

#include <stdlib.h>

#include "core/config/check.h"
#include "core/protocol/gen/alter_client_quotas_response.h"
#include "core/protocol/gen/describe_client_quotas_request.h"
#include "core/security/quota.h"
#include "core/security/void_rules.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/impact_report.h"

#define TYPES 3

typedef struct kp_describe_client_quotas_response_entry_data listed_entity;

// --client-id is a common option of kraft-admin, hence --client.
static const struct {
    const char *type, *option, *default_option, *field;
} types[TYPES] = {
    {QUOTA_ENTITY_USER, "user", "default-user", "user"},
    {QUOTA_ENTITY_CLIENT, "client", "default-client", "client_id"},
    {QUOTA_ENTITY_IP, "ip", "default-ip", "ip"},
};

static int read_entity(struct admin *a, bool required, quota_alteration *out)
{
    *out = (quota_alteration){.entity = arena_zalloc(&a->arena, TYPES * sizeof *out->entity),
                              .ops = arena_zalloc(&a->arena, ARGS_OPTIONS_MAX * sizeof *out->ops)};
    if (args_flag(&a->args, "client-id"))
        return admin_usage(a, "use --client NAME to select the quota of a client id");
    for (int i = 0; i < TYPES; i++) {
        const char *name = args_value(&a->args, types[i].option);
        bool is_default = args_flag(&a->args, types[i].default_option);
        if (name && is_default)
            return admin_usage(a, "give either --%s or --%s", types[i].option, types[i].default_option);
        if (name && strcmp(name, QUOTAS_DEFAULT_NAME) == 0)
            return admin_usage(a, "use --%s for the default", types[i].default_option);
        if (name || is_default) {
            out->entity[out->entity_count].entity_type = slice_str(types[i].type);
            out->entity[out->entity_count++].entity_name = slice_str(name);
        }
    }
    if (required && out->entity_count == 0)
        return admin_usage(a, "--user, --client, --ip or one of their --default forms is needed");
    return ADMIN_OK;
}

static struct admin_result describe(struct admin *a, const quota_alteration *filter, bool strict,
                                    struct kp_describe_client_quotas_response *r)
{
    struct kp_describe_client_quotas_request_component_data components[TYPES] = {0};
    struct kp_describe_client_quotas_request q = {
        .components = components, .components_count = filter->entity_count, .strict = strict};
    for (int32_t i = 0; i < filter->entity_count; i++) {
        components[i].entity_type = filter->entity[i].entity_type;
        components[i].match = filter->entity[i].entity_name;
        components[i].match_type =
            slice_is_null(components[i].match) ? QUOTA_MATCH_DEFAULT : QUOTA_MATCH_EXACT;
    }
    int rc = admin_call(a, KP_API_DESCRIBE_CLIENT_QUOTAS, &q, r);
    if (rc)
        return admin_failure_of_call(a, rc);
    return r->error_code ? admin_failure_of_refusal(a, SLICE_LIT("quotas"), r->error_code, r->error_message)
                         : ADMIN_SUCCESS;
}

struct slice quotas_name_of(const listed_entity *e, const char *type)
{
    for (int32_t i = 0; i < e->entity_count; i++)
        if (slice_equal_str(e->entity[i].entity_type, type))
            return slice_is_null(e->entity[i].entity_name) ? SLICE_LIT(QUOTAS_DEFAULT_NAME)
                                                           : e->entity[i].entity_name;
    return SLICE_NULL;
}

static int rank_of(struct slice name)
{
    return slice_is_null(name) ? 2 : slice_equal_str(name, QUOTAS_DEFAULT_NAME);
}

static int by_precedence(const void *left, const void *right)
{
    int order = 0;
    for (int type = 0; type < TYPES && order == 0; type++) {
        struct slice x = quotas_name_of(left, types[type].type), y = quotas_name_of(right, types[type].type);
        order = rank_of(x) || rank_of(y) ? rank_of(x) - rank_of(y) : slice_compare(x, y);
    }
    return order;
}

json_t *quotas_number(double value)
{
    bool whole = value >= 0 && value < (double)INT64_MAX && value == (double)(int64_t)value;
    return whole ? json_integer((int64_t)value) : json_real(value);
}

static void add_rows(json_t *rows, const listed_entity *e)
{
    for (int32_t i = 0; i < e->values_count; i++) {
        json_t *row = json_object();
        for (int type = 0; type < TYPES; type++)
            json_object_set_new(row, types[type].field, admin_text(quotas_name_of(e, types[type].type)));
        json_object_set_new(row, "quota", admin_text(e->values[i].key));
        json_object_set_new(row, "value", quotas_number(e->values[i].value));
        json_array_append_new(rows, row);
    }
}

static struct admin_result describe_sorted(struct admin *a, const quota_alteration *filter,
                                           struct kp_describe_client_quotas_response *r)
{
    struct admin_result result = describe(a, filter, false, r);
    if (!result.failed && r->entries_count > 0)
        qsort(r->entries, (size_t)r->entries_count, sizeof *r->entries, by_precedence);
    return result;
}

struct admin_result quotas_describe_all(struct admin *a, struct kp_describe_client_quotas_response *r)
{
    return describe_sorted(a, &(quota_alteration){0}, r);
}

static int quotas_list(struct admin *a)
{
    static const struct view view = {.empty = "no quotas",
                                     .columns = {{"USER", "{user|-}"},
                                                 {"CLIENT", "{client_id|-}"},
                                                 {"IP", "{ip|-}"},
                                                 {TABLE_VITAL "QUOTA", "{quota}"},
                                                 {TABLE_VITAL "VALUE", "{value/exact}"}}};
    quota_alteration filter;
    struct kp_describe_client_quotas_response r;
    int status = read_entity(a, false, &filter);
    if (status == ADMIN_OK)
        status = admin_report(a, describe_sorted(a, &filter, &r));
    if (status != ADMIN_OK)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.entries_count; i++)
        add_rows(rows, &r.entries[i]);
    return admin_print(a, rows, &view);
}

// Apache Kafka returns the entities, and the parts of each, in any order.
static bool is_answer_to(const struct kp_alter_client_quotas_response_entry_data *answer,
                         const quota_alteration *asked)
{
    int32_t same = 0;
    for (int32_t i = 0; i < asked->entity_count; i++)
        for (int32_t k = 0; k < answer->entity_count; k++)
            same +=
                slice_equal(asked->entity[i].entity_name, answer->entity[k].entity_name) &&
                slice_is_null(asked->entity[i].entity_name) == slice_is_null(answer->entity[k].entity_name) &&
                slice_equal(asked->entity[i].entity_type, answer->entity[k].entity_type);
    return same == asked->entity_count && same == answer->entity_count;
}

static int send_alterations(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    struct kp_alter_client_quotas_request q = {.entries =
                                                   arena_alloc(&a->arena, b->count * sizeof *q.entries),
                                               .entries_count = (int32_t)b->count,
                                               .validate_only = b->validate_only};
    struct kp_alter_client_quotas_response r;
    for (size_t i = 0; i < b->count; i++)
        q.entries[i] = *(const quota_alteration *)b->changes[i]->what;
    int rc = admin_call_within(a, b->patience, KP_API_ALTER_CLIENT_QUOTAS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (int32_t i = 0; i < r.entries_count; i++) {
        size_t at = 0;
        while (at < b->count &&
               (b->changes[at]->state != BULK_OPEN || !is_answer_to(&r.entries[i], &q.entries[at])))
            at++;
        if (at < b->count)
            bulk_answer(a, b->changes[at], r.entries[i].error_code, r.entries[i].error_message);
    }
    return 0;
}

struct admin_result quotas_send(struct admin *a, const struct bulk *b)
{
    return bulk_send(a, &(struct bulk_api){.send = send_alterations}, b);
}

static bool has_quota(const struct kp_describe_client_quotas_response *r, struct slice key)
{
    for (int32_t i = 0; r->entries_count > 0 && i < r->entries[0].values_count; i++)
        if (slice_equal(r->entries[0].values[i].key, key))
            return true;
    return false;
}

// Reports only the removals of what `before` has, unless that is NULL. All are sent, since a broker may lag.
static int alter(struct admin *a, quota_alteration *change,
                 const struct kp_describe_client_quotas_response *before, const struct view *view)
{
    bool dry_run = args_flag(&a->args, "dry-run");
    const struct bulk one = bulk_of_one(a, SLICE_LIT("quotas"), change, dry_run);
    int status = admin_report(a, bulk_failures(&one, quotas_send(a, &one)));
    if (status != ADMIN_OK)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < change->ops_count; i++) {
        if (before && !has_quota(before, change->ops[i].key)) {
            (void)admin_refused(
                a, "warning: this entity has no " SLICE_FMT " to remove; see kraft-admin quotas list",
                SLICE_ARG(change->ops[i].key));
            continue;
        }
        json_array_append_new(rows,
                              json_pack("{s:o, s:o?, s:b}", "quota", admin_text(change->ops[i].key), "value",
                                        change->ops[i].remove ? NULL : quotas_number(change->ops[i].value),
                                        "dry_run", dry_run));
    }
    int32_t count = (int32_t)json_array_size(rows);
    if (dry_run && change->ops[0].remove && count > 0)
        impact_report_add(a, &(struct impact_change){IMPACT_QUOTAS, .amount = count}, NULL);
    return admin_print(a, rows, view);
}

bool quotas_parse_setting(const char *text, struct kp_alter_client_quotas_request_op_data *op)
{
    const char *equals = strchr(text, '=');
    int64_t bytes;
    if (!equals)
        return false;
    op->key = slice_of(text, (size_t)(equals - text));
    if (config_read_double(slice_str(equals + 1), &op->value))
        return true;
    if (!strstr(text, "_byte_rate=") || !units_parse_rate(equals + 1, &bytes))
        return false;
    op->value = (double)bytes;
    return true;
}

void quotas_warn_if_void(struct admin *a, const quota_alteration *change)
{
    struct void_findings found = {0};
    for (int32_t i = 0; i < change->entity_count; i++)
        void_rules_check_quota(change->entity[i].entity_type, change->entity[i].entity_name, &found);
    for (int i = 0; i < found.count; i++)
        (void)admin_refused(a, "warning: %s", found.sentences[i]);
}

static int quotas_set(struct admin *a)
{
    static const struct view view = {.line = "{dry_run?would set:set} {quota}={value/exact}"};
    quota_alteration change;
    int status = read_entity(a, true, &change), next = 0;
    if (status != ADMIN_OK)
        return status;
    for (const char *text; (text = args_each(&a->args, "quota", &next)) != NULL;)
        if (!quotas_parse_setting(text, &change.ops[change.ops_count++]))
            return admin_usage(a, "--quota takes KEY=NUMBER, such as producer_byte_rate=10M, not %s", text);
    quotas_warn_if_void(a, &change);
    return change.ops_count > 0 ? alter(a, &change, NULL, &view)
                                : admin_usage(a, "--quota KEY=VALUE is needed");
}

static int quotas_remove(struct admin *a)
{
    static const struct view view = {.line = "{dry_run?would remove:removed} {quota}"};
    quota_alteration change;
    struct kp_describe_client_quotas_response r = {0};
    int status = read_entity(a, true, &change), next = 0;
    if (status != ADMIN_OK)
        return status;
    // Named quotas can be removed without the right to list them.
    bool named = args_flag(&a->args, "quota");
    struct admin_result listed = describe(a, &change, true, &r);
    if (listed.failed && !named)
        return admin_report(a, listed);
    for (const char *key; (key = args_each(&a->args, "quota", &next)) != NULL;)
        change.ops[change.ops_count++].key = slice_str(key);
    for (int32_t i = 0;
         !named && r.entries_count > 0 && i < r.entries[0].values_count && i < ARGS_OPTIONS_MAX; i++)
        change.ops[change.ops_count++].key = r.entries[0].values[i].key;
    for (int32_t i = 0; i < change.ops_count; i++)
        change.ops[i].remove = true;
    return change.ops_count > 0 ? alter(a, &change, listed.failed ? NULL : &r, &view)
                                : admin_refused(a, "this entity has no quotas; see kraft-admin quotas list");
}

// clang-format off
#define ENTITY_OPTIONS \
    {"user", "NAME", "a user, without the prefix User:"}, \
    {"default-user", NULL, "the default for each user"}, \
    {"client", "NAME", "a client id; can be combined with a user"}, \
    {"default-client", NULL, "the default for each client id"}, \
    {"ip", "ADDRESS", "an IP address"}, \
    {"default-ip", NULL, "the default for each IP address"}
// clang-format on

static const struct args_option list_options[] = {ENTITY_OPTIONS, {0}};
static const struct args_option set_options[] = {
    ENTITY_OPTIONS,
    {"quota", "KEY=VALUE", "the quota to set; byte rates take units such as 10M or 1GiB; repeatable"},
    {0},
};
static const struct args_option remove_options[] = {
    ENTITY_OPTIONS,
    {"quota", "KEY", "the quota to remove; repeatable (default: all of this entity)"},
    {0},
};

const struct admin_verb quotas_verbs[] = {
    {{.name = "quotas list",
      .flags = ADMIN_TABLES,
      .purpose = "list quotas in their order of precedence",
      .options = list_options,
      .example = "kraft-admin quotas list --user alice"},
     quotas_list},
    {{.name = "quotas set",
      .flags = ADMIN_CHANGES,
      .purpose = "set quotas of a user, a client id or an IP address",
      .options = set_options,
      .details = "Users and client ids have producer_byte_rate, consumer_byte_rate, request_percentage and "
                 "controller_mutation_rate. IP addresses have connection_creation_rate. Rates are per second "
                 "and per broker.",
      .example = "kraft-admin quotas set --user alice --quota producer_byte_rate=10M\n"
                 "kraft-admin quotas set --default-ip --quota connection_creation_rate=50"},
     quotas_set},
    {{.name = "quotas remove",
      .purpose = "remove quotas",
      .options = remove_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin quotas remove --user alice --quota producer_byte_rate"},
     quotas_remove},
    {.run = NULL},
};
