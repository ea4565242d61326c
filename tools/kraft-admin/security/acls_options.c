// SPDX-License-Identifier: Apache-2.0
// Turns the options of kraft-admin acls into filters.
#include "core/controller/controller.h"
#include "tools/kraft-admin/security/acls.h"

enum dimension { RESOURCE, PRINCIPAL, HOST, OPERATION, DIMENSIONS };

static int8_t resource_of(const char *option)
{
    return acl_code_parse(ACL_FIELD_RESOURCE, strcmp(option, "user-principal") == 0 ? "user" : option);
}

static enum dimension dimension_of(const char *option)
{
    if (resource_of(option) != 0)
        return RESOURCE;
    if (strcmp(option, "principal") == 0)
        return PRINCIPAL;
    if (strcmp(option, "host") == 0)
        return HOST;
    return strcmp(option, "operation") == 0 ? OPERATION : DIMENSIONS;
}

static int apply(struct admin *a, const struct args_given *given, struct image_acl *acl)
{
    struct slice value = slice_str(given->value);
    switch (dimension_of(given->option->name)) {
    case RESOURCE:
        acl->resource_type = resource_of(given->option->name);
        acl->resource = acl->resource_type == ACL_CLUSTER ? ACL_CLUSTER_NAME : value;
        return ADMIN_OK;
    case PRINCIPAL:
        acl->principal = value;
        return slice_is_null(acl_principal_parse(value).name)
                   ? admin_usage(a, "--principal needs a type: write User:%s", given->value)
                   : ADMIN_OK;
    case HOST:
        acl->host = value;
        return ADMIN_OK;
    default:
        acl->operation = acl_code_parse(ACL_FIELD_OPERATION, given->value);
        return acl->operation ? ADMIN_OK : admin_usage(a, "unknown operation '%s'", given->value);
    }
}

// Replaces each filter by one copy for each value that the dimension was given.
static int multiply(struct admin *a, enum dimension dimension, struct acl_list *list)
{
    const struct args_given *given[ARGS_OPTIONS_MAX];
    int values = 0;
    for (int i = 0; i < a->args.options_count; i++)
        if (dimension_of(a->args.options[i].option->name) == dimension)
            given[values++] = &a->args.options[i];
    if (values == 0)
        return ADMIN_OK;
    int32_t count = list->count * values;
    if (count > CONTROLLER_RECORDS_MAX)
        return admin_usage(a, "the options combine to more than %d ACLs", CONTROLLER_RECORDS_MAX);
    struct image_acl *items = arena_alloc(&a->arena, (size_t)count * sizeof *items);
    for (int32_t i = 0; i < count; i++) {
        items[i] = list->items[i / values];
        int status = apply(a, given[i % values], &items[i]);
        if (status)
            return status;
    }
    *list = (struct acl_list){items, count};
    return ADMIN_OK;
}

static int8_t code_option(struct admin *a, const char *option, enum acl_field field)
{
    const char *value = args_value(&a->args, option);
    return acl_code_parse(field, value ? value : "any");
}

int acls_from_options(struct admin *a, struct acl_list *out)
{
    struct image_acl any = {.resource_type = ACL_RESOURCE_ANY,
                            .operation = ACL_OPERATION_ANY,
                            .pattern_type = code_option(a, "pattern", ACL_FIELD_PATTERN),
                            .permission = code_option(a, "permission", ACL_FIELD_PERMISSION)};
    *out = (struct acl_list){arena_dup(&a->arena, &any, sizeof any), 1};
    int status = ADMIN_OK;
    for (enum dimension d = RESOURCE; d < DIMENSIONS && status == ADMIN_OK; d++)
        status = multiply(a, d, out);
    return status;
}
