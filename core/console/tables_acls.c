// SPDX-License-Identifier: Apache-2.0
// The table of ACLs, for viewers who may describe the cluster.
#include "core/console/table.h"
#include "core/console/viewer.h"

static int add_acl(const struct image_acl *acl, void *table)
{
    struct cell row[] = {cell_slice(acl->principal),
                         cell_text(acl_code_name(ACL_FIELD_RESOURCE, acl->resource_type)),
                         cell_slice(acl->resource),
                         cell_text(acl_code_name(ACL_FIELD_PATTERN, acl->pattern_type)),
                         cell_text(acl_code_name(ACL_FIELD_OPERATION, acl->operation)),
                         cell_text(acl_code_name(ACL_FIELD_PERMISSION, acl->permission)),
                         cell_slice(acl->host)};
    TABLE_ADD(table, 0, row);
    return 0;
}

static void fill_acls(struct table *table)
{
    (void)image_acl_each(table->view->image, add_acl, table);
}

static const struct table_type table_acls = {
    fill_acls,
    {"principal", "resource_type", "resource", "pattern", "operation", "permission", "host"},
    SOURCE_METADATA};

void acls_serve(struct monitor *m, struct http_call *call)
{
    if (!m->config->authorizer)
        reply_error(call, 404, "no_authorizer",
                    "This node enforces no ACLs, because authorizer.class.name is not set.");
    else if (viewer_may_describe(m, call, false))
        table_serve(&table_acls, view_of(m), call);
}
