// SPDX-License-Identifier: Apache-2.0
// The member of a share group behind kraft-admin consume --share-group.
#ifndef KRAFT_TOOLS_ADMIN_SHARE_CONSUMER_H
#define KRAFT_TOOLS_ADMIN_SHARE_CONSUMER_H

#include "tools/kraft-admin/records/consumer.h"

// Joins the group, delivers records of c->topic until one of the consumer's limits ends it, and leaves.
// A record is accepted only after standard output has taken it. ADMIN_OK, or an exit code after the error.
int share_consumer_run(struct consumer *c);

#endif
