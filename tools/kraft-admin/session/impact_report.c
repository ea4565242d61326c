// SPDX-License-Identifier: Apache-2.0
// Keeps the answers of impact_assess for one command.
#include "tools/kraft-admin/session/impact_report.h"

#include "tools/kraft-admin/text/units.h"

bool impact_report_is_wanted(const struct admin *a)
{
    return args_flag(&a->args, "dry-run") || admin_may_ask(a);
}

void impact_report_add(struct admin *a, const struct impact_change *change, json_t *row)
{
    json_t *answer = impact_assess(change);
    if (!a->destroys)
        a->destroys = json_array();
    if (row)
        json_object_set_new(row, "destroys", json_pack("[O*]", answer));
    if (answer)
        json_array_append_new(a->destroys, answer);
}

json_t *impact_report_attach(const struct admin *a, json_t *document)
{
    if (a->destroys || args_flag(&a->args, "dry-run"))
        json_object_set_new(document, "destroys", a->destroys ? json_copy(a->destroys) : json_array());
    return document;
}

void impact_report_print_denied(const json_t *rows, FILE *out)
{
    static const struct view view = {.columns = {{TABLE_VITAL "PRINCIPAL", "{principal}"},
                                                 {TABLE_VITAL "HOST", "{host}"},
                                                 {"CLIENTS", "{client_ids|-}{more_clients?,...:}"},
                                                 {TABLE_VITAL "OPERATION", "{operation}"},
                                                 {"RESOURCE", "{resource_type}"},
                                                 {TABLE_VITAL "NAME", "{name}"},
                                                 {TABLE_MINOR "REQUEST", "{request|-}"},
                                                 {"IDLE", "{idle}"}}};
    json_t *shown = json_deep_copy(rows);
    for (size_t i = 0; i < json_array_size(shown); i++) {
        json_t *row = json_array_get(shown, i);
        json_int_t idle_ms = json_integer_value(json_object_get(row, "idle_ms"));
        json_object_set_new(row, "idle", json_string(units_duration(idle_ms).text));
        if (json_is_null(json_object_get(row, "name")))
            json_object_set_new(
                row, "name",
                json_string(json_is_true(json_object_get(row, "hidden")) ? "(hidden)" : "(any)"));
    }
    if (json_array_size(shown) > 0)
        view_print(&view, shown, out);
    json_decref(shown);
}

void impact_report_print(struct admin *a, FILE *out)
{
    static const struct view view = {.line = "  {text}"};
    static const struct view undo = {.line = "    {undo}"};
    static const struct view space = {.line = "    {space}"};
    if (json_array_size(a->destroys) == 0)
        return;
    (void)fflush(stdout);
    (void)fputs("What this destroys:\n", out);
    for (size_t i = 0; i < json_array_size(a->destroys); i++) {
        json_t *answer = json_array_get(a->destroys, i);
        view_print(&view, answer, out);
        impact_report_print_denied(json_object_get(answer, "denied"), out);
        (void)fflush(out);
        if (json_object_get(answer, "undo"))
            view_print(&undo, answer, stderr);
        if (json_object_get(answer, "space"))
            view_print(&space, answer, stderr);
    }
    json_array_clear(a->destroys);
}

// Refused writes end by themselves, and need no undo. Neither do ACLs, which can be changed back.
static const char *consequence(const json_t *report)
{
    bool final = false, undoable = false, unknown = false, denies = false;
    for (size_t i = 0; i < json_array_size(report); i++) {
        const json_t *answer = json_array_get(report, i);
        const json_t *ms = json_object_get(answer, "undo_ms");
        bool of_acls = json_object_get(answer, "denied") != NULL;
        denies |= of_acls;
        if (of_acls || (json_object_get(answer, "stopped") && !json_object_get(answer, "undo")))
            continue;
        unknown |= json_is_null(ms);
        undoable |= json_integer_value(ms) > 0;
        final |= json_is_integer(ms) && json_integer_value(ms) == 0;
    }
    if (final)
        return undoable ? "some of this cannot be undone." : "this cannot be undone.";
    if (unknown)
        return "this may be final.";
    if (denies && !undoable)
        return "this applies at once, also to clients that are connected.";
    return undoable ? "this can be undone only for a time." : "producers with acks=all will have to wait.";
}

bool impact_report_confirm(struct admin *a)
{
    if (json_array_size(a->destroys) == 0 || args_flag(&a->args, "dry-run") || !admin_may_ask(a))
        return true;
    const char *warning = consequence(a->destroys);
    json_t *report = json_copy(a->destroys); // for the JSON output that follows
    impact_report_print(a, stderr);
    if (a->json)
        json_array_extend(a->destroys, report);
    json_decref(report);
    return admin_confirm(a, "%s", warning);
}
