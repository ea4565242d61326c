// SPDX-License-Identifier: Apache-2.0
// Asks the controller whether it would accept a series of changes to credentials and ACLs.
#ifndef KRAFT_TOOLS_ADMIN_TRIAL_H
#define KRAFT_TOOLS_ADMIN_TRIAL_H

#include "tools/kraft-admin/session/admin.h"

// Apache Kafka cannot be asked, and has no guard against lock-outs either.
bool trial_is_possible(const struct admin *a);
// Notes a request for the next trial_run. `subject` starts the message of its refusal.
void trial_add(struct admin *a, int api_key, const void *request, struct slice subject);
// Has the noted requests judged in their order, and prints the first refusal. ADMIN_OK or an exit code.
int trial_run(struct admin *a);

#endif
