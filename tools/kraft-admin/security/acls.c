// SPDX-License-Identifier: Apache-2.0
// kraft-admin acls list, add and remove.
#include "tools/kraft-admin/security/acls.h"

#include <stdlib.h>

#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/create_acls_response.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/delete_acls_response.h"
#include "core/protocol/gen/describe_acls_request.h"
#include "core/protocol/gen/describe_acls_response.h"
#include "core/security/void_rules.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/security/force.h"
#include "tools/kraft-admin/security/trial.h"

// DescribeAcls and DeleteAcls have different structs with the same fields.
#define FILTER_FIELDS(f)                                                                                     \
    .resource_type_filter = (f)->resource_type, .resource_name_filter = (f)->resource,                       \
    .pattern_type_filter = (f)->pattern_type, .principal_filter = (f)->principal, .host_filter = (f)->host,  \
    .operation = (f)->operation, .permission_type = (f)->permission
#define ACL_OF(pattern, entry)                                                                               \
    ((struct image_acl){.resource_type = (pattern)->resource_type,                                           \
                        .resource = (pattern)->resource_name,                                                \
                        .pattern_type = (pattern)->pattern_type,                                             \
                        .principal = (entry)->principal,                                                     \
                        .host = (entry)->host,                                                               \
                        .operation = (entry)->operation,                                                     \
                        .permission = (entry)->permission_type})

void acls_append(struct admin *a, struct acl_list *list, const struct image_acl *acl)
{
    size_t count = (size_t)list->count;
    if ((count & (count - 1)) == 0) { // full at each power of two
        struct image_acl *items = arena_alloc(&a->arena, (2 * count + 1) * sizeof *items);
        for (size_t i = 0; i < count; i++)
            items[i] = list->items[i];
        list->items = items;
    }
    list->items[list->count++] = *acl;
}

static int compare(const void *a, const void *b)
{
    return acl_compare(a, b);
}

void acls_sort_unique(struct acl_list *list)
{
    if (list->count == 0)
        return;
    qsort(list->items, (size_t)list->count, sizeof *list->items, compare);
    int32_t last = 0;
    for (int32_t i = 1; i < list->count; i++)
        if (acl_compare(&list->items[last], &list->items[i]) != 0)
            list->items[++last] = list->items[i];
    list->count = last + 1;
}

json_t *acls_row(const struct image_acl *acl)
{
    return json_pack("{s:s, s:o, s:s, s:o, s:o, s:s, s:s}", "resource_type",
                     acl_code_name(ACL_FIELD_RESOURCE, acl->resource_type), "name", admin_text(acl->resource),
                     "pattern_type", acl_code_name(ACL_FIELD_PATTERN, acl->pattern_type), "principal",
                     admin_text(acl->principal), "host", admin_text(acl->host), "operation",
                     acl_code_name(ACL_FIELD_OPERATION, acl->operation), "permission",
                     acl_code_name(ACL_FIELD_PERMISSION, acl->permission));
}

// Prints what was found or done, also if a part was refused, and returns `status`.
static int print(struct admin *a, struct acl_list *list, int status)
{
    static const struct view view = {.empty = "no matching ACLs", .columns = {ACL_COLUMNS}};
    if (status != ADMIN_OK && list->count == 0)
        return status;
    acls_sort_unique(list);
    json_t *rows = json_array();
    for (int32_t i = 0; i < list->count; i++)
        json_array_append_new(rows, acls_row(&list->items[i]));
    (void)admin_print(a, rows, &view);
    return status;
}

static struct admin_result refusal(struct admin *a, int16_t code, struct slice message)
{
    if (code == KE_SECURITY_DISABLED)
        message = SLICE_LIT("ACLs are off. Set authorizer.class.name on every node.");
    return admin_failure_of_refusal(a, SLICE_LIT("ACLs"), code, message);
}

struct admin_result acls_fetch(struct admin *a, const struct acl_list *filters, struct acl_list *out)
{
    *out = (struct acl_list){0};
    for (int32_t f = 0; f < filters->count; f++) {
        struct kp_describe_acls_request q = {FILTER_FIELDS(&filters->items[f])};
        struct kp_describe_acls_response r;
        int err = admin_call(a, KP_API_DESCRIBE_ACLS, &q, &r);
        if (err)
            return admin_failure_of_call(a, err);
        if (r.error_code)
            return refusal(a, r.error_code, r.error_message);
        for (int32_t i = 0; i < r.resources_count; i++)
            for (int32_t k = 0; k < r.resources[i].acls_count; k++)
                acls_append(a, out, &ACL_OF(&r.resources[i], &r.resources[i].acls[k]));
    }
    acls_sort_unique(out);
    return ADMIN_SUCCESS;
}

static int acls_list(struct admin *a)
{
    struct acl_list filters, found = {0};
    int status = acls_from_options(a, &filters);
    status = status ? status : admin_report(a, acls_fetch(a, &filters, &found));
    return print(a, &found, status);
}

void acls_warn_if_void(struct admin *a, const struct acl_list *list)
{
    struct void_findings found = {0};
    void_rules_check_acls(list->items, (size_t)list->count, &found);
    for (int i = 0; i < found.count; i++)
        (void)admin_refused(a, "warning: %s", found.sentences[i]);
}

// Turns a filter into an ACL by filling in the defaults.
static int complete(struct admin *a, struct image_acl *acl)
{
    if (slice_is_null(acl->resource) || slice_is_null(acl->principal) || acl->operation == ACL_OPERATION_ANY)
        return admin_usage(a, "give --principal, --operation and a resource such as --topic NAME");
    if (slice_is_null(acl->host))
        acl->host = SLICE_LIT("*");
    if (!slice_equal_str(acl->host, "*") && !acl_host_is_address_or_block(acl->host))
        return admin_usage(a, "--host must be an IP address, a CIDR block or *; host names never match");
    if (acl->pattern_type == ACL_PATTERN_ANY)
        acl->pattern_type = ACL_LITERAL;
    if (acl->permission == ACL_PERMISSION_ANY)
        acl->permission = ACL_ALLOW;
    return ADMIN_OK;
}

static struct kp_create_acls_request creation_of(struct admin *a, const struct acl_list *wanted)
{
    struct kp_create_acls_request q = {.creations_count = wanted->count};
    q.creations = arena_alloc(&a->arena, (size_t)wanted->count * sizeof *q.creations);
    for (int32_t i = 0; i < wanted->count; i++) {
        const struct image_acl *acl = &wanted->items[i];
        q.creations[i] =
            (struct kp_create_acls_request_acl_creation){.resource_type = acl->resource_type,
                                                         .resource_name = acl->resource,
                                                         .resource_pattern_type = acl->pattern_type,
                                                         .principal = acl->principal,
                                                         .host = acl->host,
                                                         .operation = acl->operation,
                                                         .permission_type = acl->permission};
    }
    force_if_asked(a, &q.unknown_tags);
    return q;
}

void acls_try_create(struct admin *a, const struct acl_list *wanted)
{
    const struct kp_create_acls_request q = creation_of(a, wanted);
    trial_add(a, KP_API_CREATE_ACLS, &q, SLICE_LIT("ACLs"));
}

int acls_create(struct admin *a, const struct acl_list *wanted, struct acl_list *added)
{
    const struct kp_create_acls_request q = creation_of(a, wanted);
    struct kp_create_acls_response r;
    int err = admin_call(a, KP_API_CREATE_ACLS, &q, &r);
    if (err)
        return admin_failed(a, err);
    int status = ADMIN_OK;
    for (int32_t i = 0; i < r.results_count && i < wanted->count; i++) {
        if (r.results[i].error_code == KE_NONE)
            acls_append(a, added, &wanted->items[i]);
        else if (status == ADMIN_OK)
            status = admin_report(a, refusal(a, r.results[i].error_code, r.results[i].error_message));
    }
    return status;
}

static int try_addition(struct admin *a, const struct acl_list *wanted)
{
    acls_try_create(a, wanted);
    int status = admin_report(a, acls_fetch(a, wanted, &(struct acl_list){0})); // fails if ACLs are off
    return status ? status : trial_run(a);
}

static int preview_addition(struct admin *a, struct acl_list *wanted, const struct acl_denials *denials)
{
    int status = try_addition(a, wanted);
    if (status != ADMIN_OK)
        return status;
    impact_report_add(a, &(struct impact_change){IMPACT_ACLS, .denials = *denials}, NULL);
    if (!a->json)
        (void)puts("would add:");
    status = print(a, wanted, ADMIN_OK);
    acls_preview_denials(a, denials);
    return status;
}

// Nobody is asked about a change that the controller would refuse.
static int confirm_addition(struct admin *a, const struct acl_list *wanted, const struct acl_denials *denials)
{
    if (json_array_size(denials->rows) == 0 && !acl_denials_are_partial(denials))
        return ADMIN_OK;
    acls_try_create(a, wanted);
    int status = trial_run(a);
    if (status != ADMIN_OK)
        return status;
    impact_report_add(a, &(struct impact_change){IMPACT_ACLS, .denials = *denials}, NULL);
    return impact_report_confirm(a) ? ADMIN_OK : admin_refused(a, "nothing was changed");
}

static int make_addition(struct admin *a, const struct acl_list *wanted, const struct acl_denials *denials)
{
    struct acl_list added = {0};
    int status = admin_may_ask(a) ? confirm_addition(a, wanted, denials) : ADMIN_OK;
    status = status ? status : acls_create(a, wanted, &added);
    if (added.count > 0 && !admin_may_ask(a))
        acls_warn_of_denials(a, denials);
    return print(a, &added, status);
}

static int acls_add(struct admin *a)
{
    struct acl_list wanted;
    int status = acls_from_options(a, &wanted);
    for (int32_t i = 0; status == ADMIN_OK && i < wanted.count; i++)
        status = complete(a, &wanted.items[i]);
    if (status != ADMIN_OK)
        return status;
    acls_warn_if_void(a, &wanted);
    struct acl_denials denials = acls_ask_denials(a, &wanted, &(struct acl_list){0});
    status = admin_is_dry(a) ? preview_addition(a, &wanted, &denials) : make_addition(a, &wanted, &denials);
    acl_denials_fini(&denials);
    return status;
}

static struct kp_delete_acls_request deletion_of(struct admin *a, const struct acl_list *filters)
{
    struct kp_delete_acls_request q = {.filters_count = filters->count};
    q.filters = arena_alloc(&a->arena, (size_t)filters->count * sizeof *q.filters);
    for (int32_t i = 0; i < filters->count; i++)
        q.filters[i] = (struct kp_delete_acls_request_delete_acls_filter){FILTER_FIELDS(&filters->items[i])};
    force_if_asked(a, &q.unknown_tags);
    return q;
}

void acls_try_delete(struct admin *a, const struct acl_list *filters)
{
    const struct kp_delete_acls_request q = deletion_of(a, filters);
    trial_add(a, KP_API_DELETE_ACLS, &q, SLICE_LIT("ACLs"));
}

int acls_delete(struct admin *a, const struct acl_list *filters, struct acl_list *removed)
{
    const struct kp_delete_acls_request q = deletion_of(a, filters);
    struct kp_delete_acls_response r;
    int err = admin_call(a, KP_API_DELETE_ACLS, &q, &r);
    if (err)
        return admin_failed(a, err);
    int status = ADMIN_OK;
    for (int32_t i = 0; i < r.filter_results_count; i++) {
        const struct kp_delete_acls_response_delete_acls_filter_result *f = &r.filter_results[i];
        if (f->error_code != KE_NONE && status == ADMIN_OK)
            status = admin_report(a, refusal(a, f->error_code, f->error_message));
        for (int32_t k = 0; k < f->matching_acls_count; k++)
            acls_append(a, removed, &ACL_OF(&f->matching_acls[k], &f->matching_acls[k]));
    }
    return status;
}

// Sorts `removed`. The broker may still list them, and a caller who has removed its own right learns nothing.
static struct acl_removal removal_of(struct admin *a, struct acl_list *removed, enum acl_default fallback)
{
    struct image_acl any = {.resource_type = ACL_RESOURCE_ANY,
                            .pattern_type = ACL_PATTERN_ANY,
                            .operation = ACL_OPERATION_ANY,
                            .permission = ACL_PERMISSION_ANY};
    struct acl_list all, kept = {0};
    if (removed->count == 0 || fallback == ACL_DEFAULT_DENIES)
        return (struct acl_removal){ACL_DEFAULT_DENIES};
    acls_sort_unique(removed);
    (void)acls_fetch(a, &(struct acl_list){&any, 1}, &all);
    for (int32_t i = 0; i < all.count; i++)
        if (!bsearch(&all.items[i], removed->items, (size_t)removed->count, sizeof any, compare))
            acls_append(a, &kept, &all.items[i]);
    return (struct acl_removal){fallback, removed->items, kept.items, removed->count, kept.count};
}

static int preview_removal(struct admin *a, const struct acl_list *filters)
{
    struct acl_list found;
    acls_try_delete(a, filters);
    int status = trial_run(a);
    status = status ? status : admin_report(a, acls_fetch(a, filters, &found));
    if (status != ADMIN_OK)
        return status;
    const struct acl_removal removal = removal_of(a, &found, acls_fetch_default(a));
    struct acl_denials denials = acls_ask_denials(a, &(struct acl_list){0}, &found);
    impact_report_add(
        a, &(struct impact_change){IMPACT_ACLS, .amount = found.count, .acls = removal, .denials = denials},
        NULL);
    status = print(a, &found, ADMIN_OK);
    acls_preview_denials(a, &denials);
    acl_denials_fini(&denials);
    return status;
}

// At a terminal, the preview has named them.
static struct acl_denials denials_of_removal(struct admin *a, const struct acl_list *filters)
{
    struct acl_list found;
    if (admin_may_ask(a))
        return (struct acl_denials){.outcome = DENIALS_IMPOSSIBLE};
    if (acls_fetch(a, filters, &found).failed)
        return (struct acl_denials){.outcome = DENIALS_UNKNOWN};
    return acls_ask_denials(a, &(struct acl_list){0}, &found);
}

static int remove_matches(struct admin *a, const struct acl_list *filters)
{
    struct acl_list removed = {0};
    struct strbuf opened = {0};
    enum acl_default fallback = acls_fetch_default(a);
    struct acl_denials denials = denials_of_removal(a, filters);
    int status = acls_delete(a, filters, &removed);
    if (a->was_repeated && removed.count == 0)
        (void)admin_refused(
            a, "warning: the request had to be sent again; ACLs that the first one removed are not listed");
    const struct acl_removal removal = removal_of(a, &removed, fallback);
    acl_removal_describe(&removal, &opened);
    if (opened.len > 0)
        (void)admin_refused(a, "warning: %s", strbuf_text(&opened));
    strbuf_fini(&opened);
    if (removed.count > 0)
        acls_warn_of_denials(a, &denials);
    acl_denials_fini(&denials);
    return print(a, &removed, status);
}

static int acls_remove(struct admin *a)
{
    struct acl_list filters;
    int status = acls_from_options(a, &filters);
    if (status)
        return status;
    bool names_resources = !slice_is_null(filters.items[0].resource);
    if (!names_resources && slice_is_null(filters.items[0].principal) && !args_flag(&a->args, "all"))
        return admin_usage(a, "give a resource or --principal, or --all to remove ACLs of everyone");
    if (names_resources && !args_value(&a->args, "pattern"))
        for (int32_t i = 0; i < filters.count; i++)
            filters.items[i].pattern_type = ACL_LITERAL;
    return args_flag(&a->args, "dry-run") ? preview_removal(a, &filters) : remove_matches(a, &filters);
}

// clang-format off
#define SUBJECT_OPTIONS \
    {"topic", "NAME", "a topic; '*' stands for all topics; repeatable"}, \
    {"group", "NAME", "a consumer or share group; repeatable"}, \
    {"transactional-id", "NAME", "a transactional id; repeatable"}, \
    {"cluster", NULL, "the cluster"}, \
    {"delegation-token", "ID", "a delegation token; repeatable"}, \
    {"user-principal", "User:NAME", "the owner of delegation tokens; repeatable"}, \
    {"principal", "User:NAME", "a principal; 'User:*' stands for everyone; repeatable"}, \
    {"operation", "NAME", "read, write, create, delete, alter, describe, describe-configs, alter-configs, " \
                          "cluster-action, idempotent-write, two-phase-commit, create-tokens, " \
                          "describe-tokens or all; repeatable"}
#define FILTER_OPTIONS \
    SUBJECT_OPTIONS, \
    {"host", "ADDRESS", "only ACLs with exactly this host; repeatable"}, \
    {"permission", "allow|deny", "only ACLs with this permission"}
// clang-format on
#define REPEATABLE "Resources, principals, hosts and operations can be repeated; all combinations are used."

static const struct args_option list_options[] = {
    FILTER_OPTIONS,
    {"pattern", "literal|prefixed|any|match",
     "match also finds the prefixes and wildcards that cover the name (default: any)"},
    {0},
};
static const struct args_option add_options[] = {
    SUBJECT_OPTIONS,
    {"host", "ADDRESS", "the client's IP address or a CIDR block (default: all hosts); repeatable"},
    {"permission", "allow|deny", "deny overrides allow (default: allow)"},
    {"pattern", "literal|prefixed", "how names are compared (default: literal)"},
    FORCE_OPTION,
    {0},
};
static const struct args_option remove_options[] = {
    FILTER_OPTIONS,
    {"pattern", "literal|prefixed|any|match", "as in acls list (default: literal with a resource, else any)"},
    FORCE_OPTION,
    {"all", NULL, "allow a filter without a resource or principal"},
    {0},
};
static const struct args_option explain_options[] = {
    SUBJECT_OPTIONS,
    {"host", "ADDRESS", "the client's IP address (default: one that no ACL names); repeatable"},
    {0},
};

const struct admin_verb acls_verbs[] = {
    {{.name = "acls list",
      .flags = ADMIN_TABLES,
      .purpose = "list ACLs",
      .options = list_options,
      .details = REPEATABLE,
      .example = "kraft-admin acls list --topic orders --pattern match"},
     acls_list},
    {{.name = "acls add",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .purpose = "allow or deny operations",
      .options = add_options,
      .refuses_repeats = true,
      .details = REPEATABLE " The command names the clients that the new ACLs cut off, and at a terminal it "
                            "asks first.",
      .example =
          "kraft-admin acls add --principal User:alice --operation read --topic orders --group billing"},
     acls_add},
    {{.name = "acls remove",
      .purpose = "remove the ACLs that match a filter",
      .options = remove_options,
      .refuses_repeats = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES | ADMIN_DELETES,
      .details = REPEATABLE,
      .example = "kraft-admin acls remove --principal User:alice --dry-run"},
     acls_remove},
    {{.name = "acls explain",
      .flags = ADMIN_TABLES,
      .purpose = "show which ACL or setting allows or denies an operation",
      .options = explain_options,
      .details = REPEATABLE,
      .example = "kraft-admin acls explain --principal User:alice --operation write --topic orders"},
     acls_explain},
    {.run = NULL},
};
