// SPDX-License-Identifier: Apache-2.0
// The parts of kraft-admin brokers that live in several files.
#ifndef KRAFT_TOOLS_ADMIN_BROKERS_H
#define KRAFT_TOOLS_ADMIN_BROKERS_H

#include "tools/kraft-admin/admin.h"

int brokers_can_restart(struct admin *a);
// Warns if partitions still list the broker as a replica, and returns how many do; -1 if that is not known.
int32_t brokers_warn_of_replicas(struct admin *a, broker_id id);

#endif
