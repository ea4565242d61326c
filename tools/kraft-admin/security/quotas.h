// SPDX-License-Identifier: Apache-2.0
// What other verbs use of kraft-admin quotas.
#ifndef KRAFT_TOOLS_ADMIN_QUOTAS_H
#define KRAFT_TOOLS_ADMIN_QUOTAS_H

#include "core/protocol/gen/alter_client_quotas_request.h"
#include "core/protocol/gen/describe_client_quotas_response.h"
#include "tools/kraft-admin/session/bulk.h"

#define QUOTAS_DEFAULT_NAME "<default>"

typedef struct kp_alter_client_quotas_request_entry_data quota_alteration;

// The entities come in their order of precedence.
struct admin_result quotas_describe_all(struct admin *a, struct kp_describe_client_quotas_response *r);
// bulk_send for changes whose `what` is a quota_alteration.
struct admin_result quotas_send(struct admin *a, const struct bulk *b);
// Warns of each part of the entity that can match nothing.
void quotas_warn_if_void(struct admin *a, const quota_alteration *change);

// Null if the entity has no part of this type.
struct slice quotas_name_of(const struct kp_describe_client_quotas_response_entry_data *e, const char *type);
// Reads KEY=NUMBER, where a byte rate may have a unit. `op` borrows the text.
bool quotas_parse_setting(const char *text, struct kp_alter_client_quotas_request_op_data *op);
json_t *quotas_number(double value);

#endif
