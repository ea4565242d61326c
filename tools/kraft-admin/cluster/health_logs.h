// SPDX-License-Identifier: Apache-2.0
// The part of kraft-admin health that asks a broker why its logs are not cleaned up as their configs say.
#ifndef KRAFT_TOOLS_ADMIN_HEALTH_LOGS_H
#define KRAFT_TOOLS_ADMIN_HEALTH_LOGS_H

#include "tools/kraft-admin/session/admin.h"

// Appends to the report's `problems` and `warnings`. An unmet need is only a warning, so that the rolling
// restart that meets it can go on. A broker of Apache Kafka adds nothing.
void health_check_logs(struct admin *a, broker_id id, json_t *report);

#endif
