// SPDX-License-Identifier: Apache-2.0
// A reversal's plan as the operator sees it: its text, and whether a later plan has more in it.
#include "tools/kraft-admin/mirror/mirror_takeover.h"
#include "tools/kraft-admin/session/group_client.h"

// ---- comparing two plans

// A tail grows while clients write, and is kept. Retention goes on too, so a start may delete a tenth more.
static bool is_as_shown(const json_t *row, const json_t *shown)
{
    static const char *const fixed[] = {"topic", "partition", "fork_offset", "copied_anew", "uploaded"};
    if (!json_object_get(row, "partition"))
        return json_equal(row, shown);
    for (size_t i = 0; i < sizeof fixed / sizeof *fixed; i++) {
        const json_t *value = json_object_get(row, fixed[i]);
        if (value && !json_equal(value, json_object_get(shown, fixed[i])))
            return false;
    }
    int64_t records = field_number(shown, "records");
    return json_object_get(row, "fork_offset") || field_number(row, "records") - records <= records / 10;
}

// Both lists are in the same order.
static bool is_part_of(const json_t *part, const json_t *whole)
{
    size_t found = 0;
    for (size_t i = 0; i < json_array_size(whole) && found < json_array_size(part); i++)
        found += is_as_shown(json_array_get(part, found), json_array_get(whole, i));
    return found == json_array_size(part);
}

bool mirror_plan_covers(const json_t *shown, const json_t *plan)
{
    static const char *const lists[] = {"topics", "cuts",       "starts",   "configs",
                                        "acls",   "new_topics", "obstacles"};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        if (!is_part_of(json_object_get(plan, lists[i]), json_object_get(shown, lists[i])))
            return false;
    return true;
}

// ---- printing

// With an obstacle, the plan has not looked at everything.
static void print_part(json_t *plan, const char *list, const char *none, const char *some,
                       const struct view *view, FILE *out)
{
    json_t *rows = json_object_get(plan, list);
    if (json_array_size(rows) > 0 || !field_at(plan, "obstacles", 0))
        (void)fprintf(out, "%s\n", json_array_size(rows) > 0 ? some : none);
    if (json_array_size(rows) > 0)
        view_print(view, rows, out);
}

void mirror_print_plan(json_t *plan, FILE *out)
{
    static const struct view head = {
        .line = "The source makes {topics|no further topic} read-only, and follows this cluster."};
    static const struct view cuts = {.columns = {{"TOPIC", "{topic}"},
                                                 {"PARTITION", "{partition}"},
                                                 {"FORK", "{fork_offset}"},
                                                 {"RECORDS", "{records}"},
                                                 {"ABOUT", "{bytes/size}"},
                                                 {"COPIES", "{copied_anew?everything:what is new}"}}};
    static const struct view starts = {.columns = {{"TOPIC", "{topic}"},
                                                   {"PARTITION", "{partition}"},
                                                   {"START", "{now}"},
                                                   {"BECOMES", "{then}"},
                                                   {"RECORDS", "{records}"}}};
    static const struct view configs = {
        .columns = {{"TOPIC", "{topic}"}, {"CONFIG", "{config}"}, {"VALUE", "{now}"}, {"BECOMES", "{then}"}}};
    static const struct view topics = {
        .line = "It copies these topics, which only this cluster has: {new_topics}"};
    view_print(&head, plan, out);
    print_part(plan, "cuts", "It cuts nothing off.",
               "It cuts these tails off, and keeps them until you remove them:", &cuts, out);
    print_part(plan, "starts", "It deletes no old records.",
               "It deletes what this cluster no longer has, unless you pass --keep:", &starts, out);
    print_part(plan, "configs", "No config changes.", "It takes over these configs:", &configs, out);
    if (field_at(plan, "new_topics", 0))
        view_print(&topics, plan, out);
    mirror_print_acl_changes(json_object_get(plan, "acls"), "It takes over these changes of ACLs:", out);
    mirror_print_lines(json_object_get(plan, "groups"),
                       "This is not copied so far. A group without members here still gets an offset that "
                       "has passed its own:",
                       out);
    const json_t *note;
    for (size_t i = 0; (note = field_at(plan, "notes", i)); i++)
        (void)fprintf(out, "%s\n", json_string_value(note));
}
