// SPDX-License-Identifier: Apache-2.0
// What the kraft-admin acls commands share.
#ifndef KRAFT_TOOLS_ADMIN_ACLS_H
#define KRAFT_TOOLS_ADMIN_ACLS_H

#include "core/impact/acl_denials.h"
#include "core/impact/acl_removal.h"
#include "core/metadata/acl_index.h"
#include "core/security/acl.h"
#include "tools/kraft-admin/session/admin.h"

#define ACL_COLUMNS                                                                                          \
    {"RESOURCE", "{resource_type}"}, {TABLE_VITAL "NAME", "{name}"}, {"PATTERN", "{pattern_type}"},          \
        {TABLE_VITAL "PRINCIPAL", "{principal}"}, {TABLE_VITAL "HOST", "{host}"},                            \
        {TABLE_VITAL "OPERATION", "{operation}"},                                                            \
    {                                                                                                        \
        TABLE_VITAL "PERMISSION", "{permission}"                                                             \
    }

struct acl_list {
    struct image_acl *items; // in the admin's arena
    int32_t count;
};

// The functions that return int give ADMIN_OK or an exit code.

// One filter for each combination of the resources, principals, hosts and operations on the command line.
int acls_from_options(struct admin *a, struct acl_list *out);
// The cluster's ACLs that match any of the filters, sorted.
struct admin_result acls_fetch(struct admin *a, const struct acl_list *filters, struct acl_list *out);
// Both append what they have done to the last list, also if a part was refused.
int acls_create(struct admin *a, const struct acl_list *wanted, struct acl_list *added);
int acls_delete(struct admin *a, const struct acl_list *filters, struct acl_list *removed);
// Both add the request to the trial (trial.h).
void acls_try_create(struct admin *a, const struct acl_list *wanted);
void acls_try_delete(struct admin *a, const struct acl_list *filters);
void acls_append(struct admin *a, struct acl_list *list, const struct image_acl *acl); // starts as {0}
json_t *acls_row(const struct image_acl *acl);
void acls_sort_unique(struct acl_list *list);
// Warns of each field of a rule that can match nothing. `list` has the rule's combinations.
void acls_warn_if_void(struct admin *a, const struct acl_list *list);

// acls_denials.c. Whom the change would cut off; for acl_denials_fini. Ask before the change is made.
struct acl_denials acls_ask_denials(struct admin *a, const struct acl_list *added,
                                    const struct acl_list *removed);
void acls_warn_of_denials(struct admin *a, const struct acl_denials *d);
void acls_preview_denials(struct admin *a, const struct acl_denials *d); // what a dry run's report lacks
// clients list --without-acl. `topic` may be NULL.
int acls_list_clients_without(struct admin *a, const char *topic);

int acls_explain(struct admin *a);
enum acl_default acls_fetch_default(struct admin *a); // asks a broker, and prints no error

#endif
