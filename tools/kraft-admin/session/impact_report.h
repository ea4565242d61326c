// SPDX-License-Identifier: Apache-2.0
// Collects what a command would destroy, shows it, and asks for consent at a terminal.
#ifndef KRAFT_TOOLS_ADMIN_IMPACT_REPORT_H
#define KRAFT_TOOLS_ADMIN_IMPACT_REPORT_H

#include "core/impact/impact.h"
#include "tools/kraft-admin/session/admin.h"

// Whether anybody will see the report: in a dry run, or in a question.
bool impact_report_is_wanted(const struct admin *a);
// Assesses a change whose facts are filled in. Unless `row` is NULL, the answer is also its key `destroys`.
void impact_report_add(struct admin *a, const struct impact_change *change, json_t *row);
// Puts the whole report under the key `destroys`, if something was assessed. Returns `document`.
json_t *impact_report_attach(const struct admin *a, json_t *document);
// Prints the report and empties it. Whether a change can be undone goes to standard error.
void impact_report_print(struct admin *a, FILE *out);
// Prints the rows of acl_denials.h as a table, if there are any.
void impact_report_print_denied(const json_t *rows, FILE *out);
// If something would be destroyed and the command may ask, shows the report and asks. False: declined.
bool impact_report_confirm(struct admin *a);

#endif
