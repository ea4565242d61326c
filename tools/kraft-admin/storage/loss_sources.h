// SPDX-License-Identifier: Apache-2.0
// Where the records of a loss may still be: the cutoff files and stray directories of its partition.
#ifndef KRAFT_TOOLS_ADMIN_LOSS_SOURCES_H
#define KRAFT_TOOLS_ADMIN_LOSS_SOURCES_H

#include "tools/kraft-admin/session/admin.h"

// Asks the brokers, and gives each of the `losses` (rows with "topic" and "partition") the keys "set_aside"
// and "restored_end", which is null unless the partition has an unconfirmed restore.
// Prints nothing and cannot fail; a broker that does not answer is left out.
// Unless `among` is NULL, only the items count that it has a key for.
void loss_sources_add(struct admin *a, json_t *losses, const json_t *among);
const char *loss_sources_key(struct admin *a, broker_id broker, struct slice directory, struct slice name);
void loss_sources_print(const json_t *losses); // how to get the records back

#endif
