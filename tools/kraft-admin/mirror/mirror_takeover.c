// SPDX-License-Identifier: Apache-2.0
// Finds what else changes hands in a reversal: topics that only this cluster has, ACLs, and offsets of
// groups.
#include "tools/kraft-admin/mirror/mirror_takeover.h"

#include <stdlib.h>
#include "core/metadata/acl_text.h"
#include "core/metadata/copied.h"
#include "tools/kraft-admin/session/group_client.h"

// ---- changes of ACLs

bool mirror_read_acls(struct admin *a, struct acl_list *out)
{
    struct image_acl any = {.resource_type = ACL_RESOURCE_ANY,
                            .pattern_type = ACL_PATTERN_ANY,
                            .operation = ACL_OPERATION_ANY,
                            .permission = ACL_PERMISSION_ANY};
    bool was_muted = a->muted;
    a->muted = true;
    int status = acls_fetch(a, &(struct acl_list){&any, 1}, out);
    a->muted = was_muted;
    return status == ADMIN_OK;
}

static int compare_acls(const void *a, const void *b)
{
    return acl_compare(a, b);
}

static bool has_acl(const struct acl_list *list, const struct image_acl *acl)
{
    return list->count > 0 && bsearch(acl, list->items, (size_t)list->count, sizeof *acl, compare_acls);
}

static void add_change(json_t *rows, const struct image_acl *acl, const char *change)
{
    json_t *row = acls_row(acl);
    json_object_set_new(row, "change", json_string(change));
    json_array_append_new(rows, row);
}

json_t *mirror_acl_changes(const struct acl_list *before, const struct acl_list *after)
{
    json_t *rows = json_array();
    for (int32_t i = 0; i < before->count; i++)
        if (!has_acl(after, &before->items[i]))
            add_change(rows, &before->items[i], "removed");
    for (int32_t i = 0; i < after->count; i++)
        if (!has_acl(before, &after->items[i]))
            add_change(rows, &after->items[i], "added");
    return rows;
}

void mirror_print_acl_changes(json_t *rows, const char *heading, FILE *out)
{
    static const struct view view = {.columns = {{"CHANGE", "{change}"}, ACL_COLUMNS}};
    if (json_array_size(rows) == 0)
        return;
    (void)fprintf(out, "%s\n", heading);
    view_print(&view, rows, out);
}

// ---- the plan

// Of the mirror that the source will have.
static struct slice setting(const struct takeover *t, const char *name)
{
    bool is_running = t->theirs && !mirror_is(t->theirs, MIRROR_PROMOTED);
    return mirror_report_setting(is_running ? t->theirs : t->ours, name);
}

static bool is_listed(const struct kp_metadata_response *all, struct slice name)
{
    for (int32_t i = 0; i < all->topics_count; i++)
        if (slice_equal(all->topics[i].name, name))
            return true;
    return false;
}

static int plan_new_topics(const struct takeover *t, json_t *names)
{
    struct kp_metadata_response own;
    int status = admin_metadata(t->here, NULL, &own);
    for (int32_t i = 0; status == ADMIN_OK && i < own.topics_count; i++) {
        struct slice name = own.topics[i].name;
        if (!own.topics[i].is_internal && !mirror_find_topic(t->ours, name) && !is_listed(t->listed, name) &&
            mirror_matches(setting(t, MIRROR_TOPICS), name) &&
            !mirror_matches(setting(t, MIRROR_EXCLUDE), name))
            json_array_append_new(names, admin_text(name));
    }
    admin_sort(names, NULL);
    return status;
}

static bool covers(const struct image_acl *a, const json_t *plan, const char *list)
{
    const json_t *topic;
    for (size_t i = 0; (topic = field_at(plan, list, i)); i++) {
        struct slice name = slice_str(json_string_value(topic));
        if (a->pattern_type == ACL_PREFIXED && name.len > a->resource.len)
            name.len = a->resource.len;
        if (slice_equal(name, a->resource) ||
            (a->pattern_type == ACL_LITERAL && slice_equal_str(a->resource, "*")))
            return true;
    }
    return false;
}

static bool will_follow(const struct takeover *t, const struct image_acl *a, const json_t *plan)
{
    struct slice groups = setting(t, MIRROR_GROUPS);
    if (a->permission == ACL_DENY && a->operation == ACL_WRITE && slice_equal_str(a->principal, "User:*"))
        return false; // a fence
    if (a->resource_type == ACL_TOPIC)
        return covers(a, plan, "topics") || covers(a, plan, "new_topics");
    if (a->resource_type != ACL_GROUP)
        return a->resource_type == ACL_TRANSACTIONAL_ID;
    bool one_group = a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*");
    return slice_is_null(groups) || (one_group ? mirror_matches(groups, a->resource) : groups.len > 0);
}

// Those that both clusters have had, so that whichever lacks one has revoked it.
static struct acl_list common_acls(const struct takeover *t)
{
    struct acl_list common = {0};
    for (size_t i = 0; i < t->seen->count; i++) {
        const struct copied_row *row = &t->seen->items[i].row;
        struct image_acl acl = {0};
        if (row->kind == COPIED_ACL && slice_equal_str(row->value, "common") &&
            acl_text_parse(row->name, &acl))
            acls_append(t->here, &common, &acl);
    }
    acls_sort_unique(&common);
    return common;
}

static void plan_acls(const struct takeover *t, json_t *plan)
{
    struct acl_list own, theirs, common = common_acls(t);
    json_t *rows = json_object_get(plan, "acls");
    if (!mirror_read_acls(t->here, &own) || !mirror_read_acls(t->source, &theirs)) {
        json_array_append_new(json_object_get(plan, "notes"),
                              json_string("It takes over changes of ACLs, which could not be listed."));
        return;
    }
    for (int32_t i = 0; i < theirs.count; i++) {
        const struct image_acl *a = &theirs.items[i];
        if (!has_acl(&own, a) && has_acl(&common, a) && will_follow(t, a, plan))
            add_change(rows, a, "removed");
    }
    for (int32_t i = 0; i < own.count; i++) {
        const struct image_acl *a = &own.items[i];
        if (!has_acl(&theirs, a) && !has_acl(&common, a) && will_follow(t, a, plan))
            add_change(rows, a, "added");
    }
}

static int check_drill(struct admin *site, const char *where, json_t *plan)
{
    const char *obstacle;
    int status = mirror_find_drill(site, &obstacle);
    if (obstacle)
        json_array_append_new(json_object_get(plan, "obstacles"), json_sprintf("%s %s", obstacle, where));
    return status;
}

int mirror_plan_takeover(const struct takeover *t, json_t *plan)
{
    const struct slice of_group = SLICE_LIT("group ");
    json_t *names = json_array(), *groups = json_array();
    json_object_set_new(plan, "new_topics", names);
    json_object_set_new(plan, "acls", json_array());
    json_object_set_new(plan, "groups", groups);
    for (int32_t i = 0; i < t->ours->not_copied_count; i++) {
        struct slice line = t->ours->not_copied[i];
        if (line.len > of_group.len && slice_equal(slice_of(line.data, of_group.len), of_group))
            json_array_append_new(groups, admin_text(line));
    }
    if (slice_equal_str(mirror_report_setting(t->ours, MIRROR_KEEP), "true"))
        json_array_append_new(json_object_get(plan, "notes"),
                              json_string("Its mirror gets keep=true, like this one. 'kraft-admin mirror "
                                          "alter --unset keep' there ends that."));
    int status = plan_new_topics(t, names);
    if (status != ADMIN_OK || !slice_equal_str(setting(t, MIRROR_ACLS), "true"))
        return status;
    plan_acls(t, plan);
    status = check_drill(t->here, "here", plan);
    return status == ADMIN_OK ? check_drill(t->source, "at the source", plan) : status;
}

void mirror_print_takeover(json_t *plan, FILE *out)
{
    static const struct view topics = {
        .line = "It copies these topics, which only this cluster has: {new_topics}"};
    if (field_at(plan, "new_topics", 0))
        view_print(&topics, plan, out);
    mirror_print_acl_changes(json_object_get(plan, "acls"), "It takes over these changes of ACLs:", out);
    const json_t *line;
    for (size_t i = 0; (line = field_at(plan, "groups", i)); i++) {
        json_t *shown = json_pack("{s:O}", "line", line);
        if (i == 0)
            (void)fputs(
                "This is not copied so far. A group without members here still gets an offset that has "
                "passed its own:\n",
                out);
        view_print(&(struct view){.line = "  {line}"}, shown, out);
        json_decref(shown);
    }
}
