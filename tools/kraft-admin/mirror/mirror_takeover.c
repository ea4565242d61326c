// SPDX-License-Identifier: Apache-2.0
// Finds what else changes hands in a reversal: topics that only this cluster has, ACLs, and offsets of
// groups.
#include "tools/kraft-admin/mirror/mirror_takeover.h"

#include <stdlib.h>
#include "core/metadata/acl_text.h"
#include "core/security/scan.h"
#include "tools/kraft-admin/session/group_client.h"

// ---- changes of ACLs

bool mirror_read_acls(struct admin *a, struct acl_list *out)
{
    struct image_acl any = {.resource_type = ACL_RESOURCE_ANY,
                            .pattern_type = ACL_PATTERN_ANY,
                            .operation = ACL_OPERATION_ANY,
                            .permission = ACL_PERMISSION_ANY};
    struct admin_result result = acls_fetch(a, &(struct acl_list){&any, 1}, out);
    return !result.failed;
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

// The one whose settings the source's mirror will have.
static const mirror_report *next_mirror(const struct planner *p)
{
    return p->theirs && !mirror_is(p->theirs, MIRROR_PROMOTED) ? p->theirs : p->ours;
}

// The source does not copy back a copy of a topic that it has deleted.
static bool is_copy_of_source(const struct planner *p, const listed_topic *own)
{
    const mirror_topic_report *copy = NULL;
    const mirror_report *maker = plan_find_maker(&p->mirrors_here, own, &copy);
    return maker && !mirror_report_is_promoted(maker, copy) &&
           slice_equal(copy->source_cluster_id, p->all.cluster_id);
}

static void plan_new_topics(struct planner *p)
{
    json_t *names = json_object_get(p->plan, "new_topics");
    for (const listed_topic *t = p->own.topics; t < p->own.topics + p->own.topics_count; t++)
        if (!t->is_internal && !mirror_find_topic(p->ours, t->name) && !plan_find_listed(&p->all, t->name) &&
            mirror_takes_topic(next_mirror(p), t->name) && !is_copy_of_source(p, t))
            json_array_append_new(names, admin_text(t->name));
    admin_sort(names, NULL);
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

static bool will_follow(const struct planner *p, const struct image_acl *a)
{
    struct slice groups = mirror_report_setting(next_mirror(p), MIRROR_GROUPS);
    if (a->permission == ACL_DENY && a->operation == ACL_WRITE && slice_equal_str(a->principal, "User:*"))
        return false; // a fence
    if (a->resource_type == ACL_TOPIC)
        return covers(a, p->plan, "topics") || covers(a, p->plan, "new_topics");
    if (a->resource_type != ACL_GROUP)
        return a->resource_type == ACL_TRANSACTIONAL_ID;
    bool one_group = a->pattern_type == ACL_LITERAL && !slice_equal_str(a->resource, "*");
    return slice_is_null(groups) || (one_group ? mirror_matches(groups, a->resource) : groups.len > 0);
}

// Whether both clusters have had it, so that whichever lacks it has revoked it.
static bool is_common(const struct planner *p, const struct image_acl *a)
{
    struct strbuf name = {0};
    const struct seen_row *row = hmap_get(&p->seen[COPIED_ACL], acl_text_of(a, &name));
    strbuf_fini(&name);
    return row && slice_equal_str(row->value, "common");
}

static void plan_acls(struct planner *p)
{
    struct acl_list own, theirs;
    json_t *rows = json_object_get(p->plan, "acls");
    if (!mirror_read_acls(p->here, &own) || !mirror_read_acls(p->source, &theirs)) {
        plan_say(p, "notes", "It takes over changes of ACLs, which could not be listed.");
        return;
    }
    for (int32_t i = 0; i < theirs.count; i++) {
        const struct image_acl *a = &theirs.items[i];
        if (!has_acl(&own, a) && is_common(p, a) && will_follow(p, a))
            add_change(rows, a, "removed");
    }
    for (int32_t i = 0; i < own.count; i++) {
        const struct image_acl *a = &own.items[i];
        if (!has_acl(&theirs, a) && !is_common(p, a) && will_follow(p, a))
            add_change(rows, a, "added");
    }
}

static void check_drill(struct planner *p, const mirrors_report *site, const char *where)
{
    const char *obstacle = mirror_find_drill(p->here, site);
    if (obstacle)
        plan_say(p, "obstacles", "%s %s", obstacle, where);
}

void mirror_plan_takeover(struct planner *p)
{
    for (int32_t i = 0; i < p->ours->not_copied_count; i++) {
        struct slice line = p->ours->not_copied[i];
        if (scan_prefix(&line, "group "))
            json_array_append_new(json_object_get(p->plan, "groups"), admin_text(p->ours->not_copied[i]));
    }
    if (slice_equal_str(mirror_report_setting(p->ours, MIRROR_KEEP), "true"))
        plan_say(p, "notes",
                 "Its mirror gets keep=true, like this one. 'kraft-admin mirror alter --unset keep' there "
                 "ends that.");
    plan_new_topics(p);
    if (!slice_equal_str(mirror_report_setting(next_mirror(p), MIRROR_ACLS), "true"))
        return;
    plan_acls(p);
    check_drill(p, &p->mirrors_here, "here");
    check_drill(p, &p->mirrors_there, "at the source");
}
