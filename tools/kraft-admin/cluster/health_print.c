// SPDX-License-Identifier: Apache-2.0
// Puts the report of kraft-admin health into lines that fit the screen.
#include "tools/kraft-admin/cluster/health_print.h"

#include "tools/kraft-admin/text/wrap.h"

#define ROWS_PRINTED 10 // of one kind, in text

#define TOTALS                                                                                               \
    "{brokers_up} of {brokers} broker{brokers#} up, {partitions} partition{partitions#}, active controller " \
    "{controller|unknown}"

// What every broker of a large cluster reports must not bury the rest. Rows of one `kind` are adjacent.
static void print_rows(const struct view *view, const json_t *rows, const char *kind)
{
    size_t alike = 0;
    json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        if (++alike <= ROWS_PRINTED)
            wrap_print(view, row, table_screen_width(), stdout);
        if (json_equal(json_object_get(row, kind), json_object_get(json_array_get(rows, i + 1), kind)))
            continue;
        if (alike > ROWS_PRINTED)
            printf("  and %zu more of this kind, which --output json lists\n", alike - ROWS_PRINTED);
        alike = 0;
    }
}

void health_print(struct admin *a, json_t *report)
{
    static const struct view verdict = {.line = "{healthy?healthy:not healthy}: " TOTALS};
    static const struct view partial_verdict = {
        .line = "{healthy?healthy as far as checked:not healthy}: " TOTALS};
    static const struct view fact = {.line = "  {message}"};
    static const struct view unchecked = {.line = "  not checked: {message}"};
    static const struct view problem = {.line = "  {severity}: {message}\n    next: {next}"};
    static const struct view mirror = {
        .line = "  mirror {mirror}: {state}, lag {lag_records|unknown} ({lag_ms} ms)"};
    bool complete = json_is_true(json_object_get(report, "complete"));
    if (a->json) {
        (void)admin_print(a, json_incref(report), &verdict);
    } else {
        wrap_print(complete ? &verdict : &partial_verdict, report, table_screen_width(), stdout);
        wrap_print(&fact, json_object_get(report, "survival"), table_screen_width(), stdout);
        wrap_print(&fact, json_object_get(report, "backup"), table_screen_width(), stdout);
        wrap_print(&mirror, json_object_get(report, "mirrors"), table_screen_width(), stdout);
        print_rows(&problem, json_object_get(report, "problems"), "problem");
        print_rows(&problem, json_object_get(report, "warnings"), "problem");
        print_rows(&unchecked, json_object_get(report, "not_checked"), "check");
    }
}
