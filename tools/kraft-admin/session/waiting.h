// SPDX-License-Identifier: Apache-2.0
// Repeats a check of the cluster until it holds, and tells the user what is being waited for.
#ifndef KRAFT_TOOLS_ADMIN_WAITING_H
#define KRAFT_TOOLS_ADMIN_WAITING_H

#include "tools/kraft-admin/session/admin.h"

#define WAITING_FOREVER INT64_MAX

enum waiting_outcome { WAITING_DONE, WAITING_AGAIN, WAITING_FAILED };

// Runs with an arena that is reset afterwards, and prints nothing: its calls are ADMIN_OPTIONAL. *result
// begins as a success. A failure there says why it is not done, and the user is told unless its message is
// empty.
typedef enum waiting_outcome waiting_check(struct admin *a, void *data, struct admin_result *result);

// The value of --wait, or WAITING_FOREVER without one.
int64_t waiting_limit_ms(struct admin *a);

// Checks at least once. Returns the result of the last check.
struct admin_result waiting_poll(struct admin *a, int64_t limit_ms, waiting_check *check, void *data);

#endif
