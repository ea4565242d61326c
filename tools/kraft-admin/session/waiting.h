// SPDX-License-Identifier: Apache-2.0
// Repeats a check of the cluster until it holds, and tells the user what is being waited for.
#ifndef KRAFT_TOOLS_ADMIN_WAITING_H
#define KRAFT_TOOLS_ADMIN_WAITING_H

#include "tools/kraft-admin/session/admin.h"

#define WAITING_FOREVER INT64_MAX

enum waiting_outcome { WAITING_DONE, WAITING_AGAIN, WAITING_FAILED };

// Runs muted and with an arena that is reset afterwards. It sets *status, and reports why it is not done
// through admin_refused or its relatives. An empty a->said prints nothing.
typedef enum waiting_outcome waiting_check(struct admin *a, void *data, int *status);

// The value of --wait, or WAITING_FOREVER without one.
int64_t waiting_limit_ms(struct admin *a);

// Checks at least once. Returns the last status; unless that is ADMIN_OK, a->said has the unprinted reason.
int waiting_poll(struct admin *a, int64_t limit_ms, waiting_check *check, void *data);

#endif
