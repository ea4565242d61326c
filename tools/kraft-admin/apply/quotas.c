// SPDX-License-Identifier: Apache-2.0
// The section `quotas` of kraft-admin apply: the limits of users, client ids and IP addresses.
#include "tools/kraft-admin/security/quotas.h"

#include "core/security/quota.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/session/impact_report.h"

#define PARTS 3

static const struct {
    const char *key, *type;
} parts[PARTS] = {{"user", QUOTA_ENTITY_USER}, {"client", QUOTA_ENTITY_CLIENT}, {"ip", QUOTA_ENTITY_IP}};

struct entity {
    struct place place;
    struct slice names[PARTS]; // null: no such part
    double limits[QUOTA_KINDS];
    struct slice keys[QUOTA_KINDS]; // null: no such limit
};

static const char *name_of(struct admin *a, const struct entity *e)
{
    const char *name = "";
    for (int i = 0; i < PARTS; i++)
        if (!slice_is_null(e->names[i]))
            name = arena_printf(&a->arena, "%s%s%s=" SLICE_FMT, name, *name ? " " : "", parts[i].key,
                                SLICE_ARG(e->names[i]));
    return name;
}

// Without any limits yet.
static quota_alteration alteration_of(struct admin *a, const struct entity *e)
{
    quota_alteration change = {.entity = arena_zalloc(&a->arena, PARTS * sizeof *change.entity)};
    for (int i = 0; i < PARTS; i++) {
        if (slice_is_null(e->names[i]))
            continue;
        change.entity[change.entity_count].entity_type = slice_str(parts[i].type);
        change.entity[change.entity_count++].entity_name =
            slice_equal_str(e->names[i], QUOTAS_DEFAULT_NAME) ? SLICE_NULL : e->names[i];
    }
    return change;
}

static void read_entity(struct apply *p, const struct node *map, void *entry)
{
    struct entity *e = entry;
    e->place = map->place;
    for (int i = 0; i < PARTS; i++)
        e->names[i] = slice_str(apply_text(p, map, parts[i].key));
    if (!*name_of(p->a, e) || !document_get(map, "limits"))
        apply_error(p, map->place, "a quota needs limits, and a user, client or ip");
    else
        apply_declare(p, map->place, "quota", name_of(p->a, e));
    const quota_alteration named = alteration_of(p->a, e);
    apply_locate(p, e->place);
    quotas_warn_if_void(p->a, &named);
    apply_locate(p, NOWHERE);
    for (const struct node *n = apply_pairs(p, map, "limits"); n; n = n->next) {
        enum quota_kind kind = quota_kind_of(slice_str(n->key));
        struct kp_alter_client_quotas_request_op_data op;
        if (kind == QUOTA_KINDS) {
            apply_error(p, n->place, "unknown quota '%s'; see 'kraft-admin quotas set --help'", n->key);
        } else if (!apply_scalar(p, n)) {
            continue;
        } else if (!quotas_parse_setting(
                       arena_printf(&p->a->arena, "%s=%s", n->key, apply_number_text(p, n->place, n->text)),
                       &op)) {
            apply_error(p, n->place, "%s takes a number, not '%s'", n->key, n->text);
        } else {
            e->keys[kind] = op.key;
            e->limits[kind] = op.value;
        }
    }
}

static struct admin_result list_entities(struct admin *a, struct entity **out, int32_t *count)
{
    struct kp_describe_client_quotas_response r;
    struct admin_result result = quotas_describe_all(a, &r);
    *count = !result.failed && r.entries_count > 0 ? r.entries_count : 0;
    *out = arena_zalloc(&a->arena, (size_t)*count * sizeof **out + 1);
    for (int32_t i = 0; i < *count; i++) {
        struct entity *e = &(*out)[i];
        for (int part = 0; part < PARTS; part++)
            e->names[part] = quotas_name_of(&r.entries[i], parts[part].type);
        for (int32_t k = 0; k < r.entries[i].values_count; k++) {
            enum quota_kind kind = quota_kind_of(r.entries[i].values[k].key);
            if (kind == QUOTA_KINDS)
                continue;
            e->keys[kind] = r.entries[i].values[k].key;
            e->limits[kind] = r.entries[i].values[k].value;
        }
    }
    return result;
}

static const char *limit_text(struct admin *a, const struct entity *e, int kind)
{
    return slice_is_null(e->keys[kind]) ? "(none)" : arena_printf(&a->arena, "%.15g", e->limits[kind]);
}

static void compare_entity(struct apply *p, const struct entity *wanted, const struct entity *now)
{
    struct admin *a = p->a;
    quota_alteration change = alteration_of(a, wanted);
    change.ops = arena_zalloc(&a->arena, QUOTA_KINDS * sizeof *change.ops);
    int removed = 0;
    for (int k = 0; k < QUOTA_KINDS; k++) {
        bool is_wanted = !slice_is_null(wanted->keys[k]), exists = !slice_is_null(now->keys[k]);
        if (is_wanted ? exists && wanted->limits[k] == now->limits[k] : !exists || !p->prune[APPLY_QUOTAS])
            continue;
        struct slice key = is_wanted ? wanted->keys[k] : now->keys[k];
        change.ops[change.ops_count++] = (struct kp_alter_client_quotas_request_op_data){
            .key = key, .value = wanted->limits[k], .remove = !is_wanted};
        removed += !is_wanted;
        const char *action = exists ? "change" : "create";
        apply_add_change(p, is_wanted ? action : "delete", "quota", name_of(a, wanted),
                         arena_printf(&a->arena, SLICE_FMT ": %s -> %s", SLICE_ARG(key),
                                      limit_text(a, now, k), limit_text(a, wanted, k)));
    }
    if (p->assesses)
        impact_report_add(
            a, &(struct impact_change){IMPACT_QUOTAS, slice_str(name_of(a, wanted)), .amount = removed},
            NULL);
    if (change.ops_count > 0)
        apply_add_step(p, (struct apply_step){.batch = APPLY_ALTER_QUOTAS,
                                              .name = slice_str(name_of(a, wanted)),
                                              .request = arena_dup(&a->arena, &change, sizeof change),
                                              .validates = true,
                                              .place = wanted->place});
}

static void plan_quotas(struct apply *p, void *entries, size_t count)
{
    static const struct entity none;
    struct entity *now;
    int32_t now_count;
    if (!apply_check_result(p, list_entities(p->a, &now, &now_count)))
        return;
    json_t *indexes = json_object();
    for (int32_t i = 0; i < now_count; i++)
        json_object_set_new(indexes, name_of(p->a, &now[i]), json_integer(i));
    for (const struct entity *e = entries; count-- > 0; e++) {
        const json_t *index = json_object_get(indexes, name_of(p->a, e));
        compare_entity(p, e, index ? &now[json_integer_value(index)] : &none);
    }
    json_decref(indexes);
    for (int32_t i = 0; p->prune[APPLY_QUOTAS] && i < now_count; i++) {
        struct entity emptied = {0};
        memcpy(emptied.names, now[i].names, sizeof emptied.names);
        if (!apply_is_declared(p, "quota", name_of(p->a, &emptied)))
            compare_entity(p, &emptied, &now[i]);
    }
}

static int export_quotas(struct admin *a, json_t *entries)
{
    struct entity *now;
    int32_t count;
    int status = admin_report(a, list_entities(a, &now, &count));
    for (const struct entity *e = now; e < now + count; e++) {
        json_t *entry = json_object(), *limits = json_object();
        for (int i = 0; i < PARTS; i++)
            if (!slice_is_null(e->names[i]))
                json_object_set_new(entry, parts[i].key, admin_text(e->names[i]));
        for (int k = 0; k < QUOTA_KINDS; k++)
            if (!slice_is_null(e->keys[k]))
                json_object_set_new(limits, apply_string(a, e->keys[k]), quotas_number(e->limits[k]));
        json_object_set_new(entry, "limits", limits);
        json_array_append_new(entries, entry);
    }
    return status;
}

const struct apply_section apply_quotas = {.name = "quotas",
                                           .keys =
                                               (const char *const[]){"user", "client", "ip", "limits", NULL},
                                           .entry_size = sizeof(struct entity),
                                           .read = read_entity,
                                           .plan = plan_quotas,
                                           .export = export_quotas};
