// SPDX-License-Identifier: Apache-2.0
// Says what a command would do.
#include "tools/kraft-admin/session/dry_run.h"

#include <stdarg.h>

#include "tools/kraft-admin/session/impact_report.h"

int dry_run_would(struct admin *a, const char *fmt, ...)
{
    static const struct view view = {.line = "would {would}"};
    va_list args;
    va_start(args, fmt);
    json_t *text = json_vsprintf(fmt, args); // NULL if a name is not UTF-8
    va_end(args);
    json_t *answer =
        json_pack("{s:b, s:o}", "dry_run", true, "would", text ? text : json_sprintf("run %s", a->verb));
    return admin_print(a, impact_report_attach(a, answer), &view);
}
