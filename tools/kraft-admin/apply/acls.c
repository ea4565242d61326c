// SPDX-License-Identifier: Apache-2.0
// The section `acls` of kraft-admin apply. An entry stands for all combinations of its values.
#include "tools/kraft-admin/security/acls.h"

#include <ctype.h>
#include <stdlib.h>

#include "core/controller/controller.h"
#include "core/controller/security/controller_acls.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/apply/scalars.h"
#include "tools/kraft-admin/controllers/features.h"
#include "tools/kraft-admin/session/impact_report.h"

#define ACLS_MAX 200000 // in all files

static const char *const resource_keys[] = {[ACL_TOPIC] = "topic",
                                            [ACL_GROUP] = "group",
                                            [ACL_CLUSTER] = "cluster",
                                            [ACL_TRANSACTIONAL_ID] = "transactionalId",
                                            [ACL_DELEGATION_TOKEN] = "delegationToken",
                                            [ACL_USER] = "user"};

struct rule {
    struct place place;
    struct acl_list acls;
};

// As the file spells it: "describe-configs".
static const char *code_text(struct admin *a, enum acl_field field, int code)
{
    char *text = arena_printf(&a->arena, "%s", acl_code_name(field, code));
    for (char *at = text; *at; at++)
        *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
    return text;
}

static const char *resource_key(const struct image_acl *acl)
{
    return acl->resource_type >= ACL_TOPIC && acl->resource_type <= ACL_USER
               ? resource_keys[acl->resource_type]
               : "unknown";
}

static const char *detail_of(struct admin *a, const struct image_acl *acl)
{
    bool any_host = slice_equal_str(acl->host, "*");
    return arena_printf(
        &a->arena, "%s %s on %s%s " SLICE_FMT "%s%s", code_text(a, ACL_FIELD_PERMISSION, acl->permission),
        code_text(a, ACL_FIELD_OPERATION, acl->operation),
        acl->pattern_type == ACL_PREFIXED ? "prefixed " : "", resource_key(acl), SLICE_ARG(acl->resource),
        any_host ? "" : " from ", any_host ? "" : apply_string(a, acl->host));
}

static const char *name_of(struct admin *a, const struct image_acl *acl)
{
    return arena_printf(&a->arena, "'" SLICE_FMT ": %s'", SLICE_ARG(acl->principal), detail_of(a, acl));
}

// ---- reading

static int8_t read_choice(struct apply *p, const struct node *map, const char *key, enum acl_field field,
                          int8_t usual, int8_t other)
{
    const char *text = apply_text(p, map, key);
    if (!text || acl_code_parse(field, text) == usual)
        return usual;
    if (acl_code_parse(field, text) != other)
        apply_error(p, document_get(map, key)->place, "%s is %s or %s, not '%s'", key,
                    code_text(p->a, field, usual), code_text(p->a, field, other), text);
    return other;
}

static void set_principal(struct apply *p, const struct node *value, struct image_acl *acl)
{
    acl->principal = slice_str(value->text);
    if (slice_is_null(acl_principal_parse(acl->principal).name))
        apply_error(p, value->place, "a principal needs a type: write User:%s", value->text);
}

static void set_host(struct apply *p, const struct node *value, struct image_acl *acl)
{
    acl->host = slice_str(value->text);
    (void)p; // checked only for a new ACL, since an export may have what other tools have stored
}

static void set_operation(struct apply *p, const struct node *value, struct image_acl *acl)
{
    acl->operation = acl_code_parse(ACL_FIELD_OPERATION, value->text);
    if (acl->operation <= ACL_OPERATION_ANY)
        apply_error(p, value->place, "unknown operation '%s'; see 'kraft-admin acls add --help'",
                    value->text);
}

// Entries multiply, so their ACLs have limits of their own.
static bool has_room(struct apply *p, struct place place, const struct acl_list *list)
{
    for (int32_t i = 0; i < list->count; i++)
        p->acl_bytes += list->items[i].principal.len + list->items[i].resource.len + list->items[i].host.len;
    p->acls += (size_t)list->count;
    if (p->acls <= ACLS_MAX && p->acl_bytes <= (size_t)DOCUMENT_MIB_MAX << 20)
        return true;
    apply_error(p, place, "the entries combine to more than %d ACLs or %d MiB", ACLS_MAX, DOCUMENT_MIB_MAX);
    return false;
}

// Replaces each ACL by a copy for each of the values. Stops at the first mistake.
static void multiply(struct apply *p, struct acl_list *list, const struct node *values,
                     void (*set)(struct apply *, const struct node *, struct image_acl *))
{
    struct acl_list product = {0};
    int failures = p->failures;
    if (!values)
        return;
    for (const struct node *n = NULL; p->failures == failures && (n = apply_next(p, values, n)) != NULL;) {
        for (int32_t i = 0;
             i < list->count && p->failures == failures && product.count <= CONTROLLER_RECORDS_MAX; i++) {
            struct image_acl acl = list->items[i];
            set(p, n, &acl);
            acls_append(p->a, &product, &acl);
        }
        if (product.count > CONTROLLER_RECORDS_MAX)
            apply_error(p, values->place, "the entry combines to more than %d ACLs", CONTROLLER_RECORDS_MAX);
    }
    *list = p->failures == failures ? product : (struct acl_list){0};
}

static void read_resources(struct apply *p, const struct node *map, struct image_acl acl,
                           struct acl_list *out)
{
    for (acl.resource_type = ACL_TOPIC; acl.resource_type <= ACL_USER; acl.resource_type++) {
        const struct node *values = document_get(map, resource_key(&acl));
        for (const struct node *n = NULL; (n = apply_next(p, values, n)) != NULL;) {
            bool is_cluster = acl.resource_type == ACL_CLUSTER, wanted = true;
            acl.resource = is_cluster ? ACL_CLUSTER_NAME : slice_str(n->text);
            if (is_cluster && !scalar_boolean(n->text, &wanted))
                apply_error(p, n->place, "write 'cluster: true'");
            else if (acl.resource.len == 0 || acl.resource.len > INT16_MAX)
                apply_error(p, n->place, "a name must have 1 to %d bytes", INT16_MAX);
            else if (wanted)
                acls_append(p->a, out, &acl);
        }
    }
}

static void read_rule(struct apply *p, const struct node *map, void *entry)
{
    struct rule *r = entry;
    int failures = p->failures;
    const struct image_acl base = {
        .host = SLICE_LIT("*"),
        .pattern_type = read_choice(p, map, "pattern", ACL_FIELD_PATTERN, ACL_LITERAL, ACL_PREFIXED),
        .permission = read_choice(p, map, "permission", ACL_FIELD_PERMISSION, ACL_ALLOW, ACL_DENY)};
    const struct node *principals = document_get(map, "principal"),
                      *operations = document_get(map, "operations");
    r->place = map->place;
    read_resources(p, map, base, &r->acls);
    multiply(p, &r->acls, principals, set_principal);
    multiply(p, &r->acls, document_get(map, "host"), set_host);
    multiply(p, &r->acls, operations, set_operation);
    if (p->failures == failures && (!principals || !operations || r->acls.count == 0))
        apply_error(p, map->place,
                    "an ACL needs a principal, operations and a resource such as 'topic: NAME'");
    if (p->failures != failures || !has_room(p, map->place, &r->acls))
        return;
    apply_locate(p, map->place);
    acls_warn_if_void(p->a, &r->acls);
    apply_locate(p, NOWHERE);
}

// ---- comparing

static struct admin_result fetch_all(struct admin *a, struct acl_list *out)
{
    struct image_acl any = {.resource_type = ACL_RESOURCE_ANY,
                            .pattern_type = ACL_PATTERN_ANY,
                            .operation = ACL_OPERATION_ANY,
                            .permission = ACL_PERMISSION_ANY};
    return acls_fetch(a, &(struct acl_list){&any, 1}, out);
}

// Succeeds with *enabled false if the cluster has no authorizer.
static struct admin_result fetch_if_enabled(struct admin *a, struct acl_list *out, bool *enabled)
{
    struct admin_result result = fetch_all(a, out);
    *enabled = result.error != KE_SECURITY_DISABLED;
    return *enabled ? result : ADMIN_SUCCESS;
}

static int send_create(struct admin *a, const void *request, bool validate_only)
{
    if (!validate_only)
        return acls_create(a, request, &(struct acl_list){0});
    acls_try_create(a, request);
    return ADMIN_OK;
}

static int send_delete(struct admin *a, const void *request, bool validate_only)
{
    if (!validate_only)
        return acls_delete(a, request, &(struct acl_list){0});
    acls_try_delete(a, request);
    return ADMIN_OK;
}

// In as few requests as possible, so that no client meets half of the new rules.
static void add_steps(struct apply *p, const struct acl_list *list, bool create)
{
    for (int32_t first = 0; first < list->count; first += CONTROLLER_RECORDS_MAX) {
        int32_t left = list->count - first;
        struct acl_list part = {list->items + first,
                                left < CONTROLLER_RECORDS_MAX ? left : CONTROLLER_RECORDS_MAX};
        for (int32_t i = 0; i < part.count; i++)
            apply_add_change(p, create ? "create" : "delete", "acl",
                             apply_string(p->a, part.items[i].principal), detail_of(p->a, &part.items[i]));
        apply_add_step(p, (struct apply_step){.send = create ? send_create : send_delete,
                                              .phase = create ? APPLY_ADD_ACLS : APPLY_REMOVE_ACLS,
                                              .request = arena_dup(&p->a->arena, &part, sizeof part)});
    }
}

static int compare(const void *a, const void *b)
{
    return acl_compare(a, b);
}

static void check_host(struct apply *p, struct place place, struct slice host)
{
    if (!slice_equal_str(host, "*") && !acl_host_is_address_or_block(host)) {
        apply_error(p, place, "host must be an IP address, a CIDR block or *; host names never match");
    } else if (memchr(host.data, '/', host.len) && !p->takes_cidr) {
        int level;
        apply_locate(p, place);
        struct admin_result result = features_level(p->a, "metadata.version", &level);
        if (!result.failed && level < ACL_CIDR_METADATA_VERSION)
            result = admin_failure(
                p->a, "a CIDR block needs metadata.version 4.4-IV1; see 'kraft-admin features set'");
        p->takes_cidr = apply_check_result(p, result);
    }
}

// In a sorted list. NULL if it is not there.
static const struct image_acl *find(const struct acl_list *list, const struct image_acl *acl)
{
    return list->count > 0 ? bsearch(acl, list->items, (size_t)list->count, sizeof *acl, compare) : NULL;
}

// ACLs are a set, so several entries may give the same one.
static void plan_acls(struct apply *p, void *entries, size_t count)
{
    struct acl_list now, declared = {0}, missing = {0}, extra = {0};
    const struct rule *rules = entries;
    bool enabled = true;
    apply_locate(p, count > 0 ? rules->place : NOWHERE);
    if (!apply_check_result(p, p->fit == APPLY_FIT_DEV ? fetch_if_enabled(p->a, &now, &enabled)
                                                       : fetch_all(p->a, &now)))
        return;
    if (!enabled) {
        apply_warn(p, NOWHERE, "the ACLs are skipped, because there is no authorizer");
        return;
    }
    for (size_t k = 0; k < count; k++)
        for (int32_t i = 0; i < rules[k].acls.count; i++)
            acls_append(p->a, &declared, &rules[k].acls.items[i]);
    acls_sort_unique(&declared);
    bool *planned = arena_zalloc(&p->a->arena, (size_t)declared.count + 1);
    for (const struct rule *r = rules; count-- > 0; r++) {
        for (int32_t i = 0, failures = p->failures; i < r->acls.count && p->failures == failures; i++) {
            const struct image_acl *acl = find(&declared, &r->acls.items[i]);
            if (planned[acl - declared.items] || find(&now, acl))
                continue;
            planned[acl - declared.items] = true;
            check_host(p, r->place, acl->host);
            acls_append(p->a, &missing, acl);
        }
    }
    for (int32_t i = 0; p->prune[APPLY_ACLS] && i < now.count; i++)
        if (!find(&declared, &now.items[i]))
            acls_append(p->a, &extra, &now.items[i]);
    add_steps(p, &missing, true);
    add_steps(p, &extra, false);
    if (!p->assesses)
        return;
    const struct acl_removal removal = {extra.count > 0 ? acls_fetch_default(p->a) : ACL_DEFAULT_DENIES,
                                        extra.items, declared.items, extra.count, declared.count};
    struct acl_denials denials = acls_ask_denials(p->a, &missing, &extra);
    impact_report_add(
        p->a,
        &(struct impact_change){IMPACT_ACLS, .amount = extra.count, .acls = removal, .denials = denials},
        NULL);
    acl_denials_fini(&denials);
}

// ---- exporting

static json_t *entry_of(const struct image_acl *acl)
{
    return json_pack("{s:o, s:o, s:s*, s:s*, s:o*}", "principal", admin_text(acl->principal),
                     resource_key(acl),
                     acl->resource_type == ACL_CLUSTER ? json_true() : admin_text(acl->resource), "pattern",
                     acl->pattern_type == ACL_PREFIXED ? "prefixed" : NULL, "permission",
                     acl->permission == ACL_DENY ? "deny" : NULL, "host",
                     slice_equal_str(acl->host, "*") ? NULL : admin_text(acl->host));
}

static int export_acls(struct admin *a, json_t *entries)
{
    struct acl_list now;
    bool enabled;
    int status = admin_report(a, fetch_if_enabled(a, &now, &enabled));
    if (!enabled)
        return ADMIN_OK;
    json_t *groups = json_object(); // an ACL without its operation -> the operations of its entry
    for (int32_t i = 0; status == ADMIN_OK && i < now.count; i++) {
        struct image_acl group = now.items[i];
        group.operation = ACL_OPERATION_ANY;
        const char *name = name_of(a, &group);
        json_t *operations = json_object_get(groups, name);
        if (!operations) {
            json_t *entry = entry_of(&group);
            json_object_set_new(entry, "operations", operations = json_array());
            json_object_set_nocheck(groups, name, operations);
            json_array_append_new(entries, entry);
        }
        json_array_append_new(operations,
                              json_string(code_text(a, ACL_FIELD_OPERATION, now.items[i].operation)));
    }
    json_decref(groups);
    return status;
}

const struct apply_section apply_acls = {
    .name = "acls",
    .keys = (const char *const[]){"principal", "operations", "topic", "group", "transactionalId", "cluster",
                                  "delegationToken", "user", "pattern", "permission", "host", NULL},
    .entry_size = sizeof(struct rule),
    .read = read_rule,
    .plan = plan_acls,
    .export = export_acls};
