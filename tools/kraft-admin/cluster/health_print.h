// SPDX-License-Identifier: Apache-2.0
// Prints the report of kraft-admin health, as text or as JSON.
#ifndef KRAFT_TOOLS_ADMIN_HEALTH_PRINT_H
#define KRAFT_TOOLS_ADMIN_HEALTH_PRINT_H

#include "tools/kraft-admin/session/admin.h"

void health_print(struct admin *a, json_t *report); // borrows it

#endif
