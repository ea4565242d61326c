// SPDX-License-Identifier: Apache-2.0
// The parts of a reversal's plan that are not about the mirror's topics, and changes of ACLs as a table.
#ifndef KRAFT_TOOLS_ADMIN_MIRROR_TAKEOVER_H
#define KRAFT_TOOLS_ADMIN_MIRROR_TAKEOVER_H

#include "core/protocol/gen/metadata_response.h"
#include "tools/kraft-admin/access/acls.h"
#include "tools/kraft-admin/mirror/mirror_seen.h"

struct takeover {
    struct admin *here, *source;
    const mirror_report *ours, *theirs;        // as for mirror_plan
    const struct kp_metadata_response *listed; // by the source
    const struct seen_rows *seen;
};
// Adds the arrays `new_topics`, `acls` and `groups` to a plan. ADMIN_OK, or an exit code after printing the
// error.
int mirror_plan_takeover(const struct takeover *t, json_t *plan);
void mirror_print_takeover(json_t *plan, FILE *out);

bool mirror_read_acls(struct admin *a, struct acl_list *out); // all of them, sorted; prints nothing
// The rows of acls_row for those that only one list has, with the "change" added or removed.
json_t *mirror_acl_changes(const struct acl_list *before, const struct acl_list *after);
void mirror_print_acl_changes(json_t *rows, const char *heading, FILE *out); // nothing if there are none

#endif
