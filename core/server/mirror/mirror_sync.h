// SPDX-License-Identifier: Apache-2.0
// Follows the topics, configs, groups and ACLs of the mirrors' sources, on the broker that
// mirror_sync_broker names.
#ifndef KRAFT_SERVER_MIRROR_SYNC_H
#define KRAFT_SERVER_MIRROR_SYNC_H

#include "core/protocol/mirror_report.h"
#include "core/server/broker/broker.h"

// Both run on `home`, the loop of the mirror service, which keeps the list of `tasks`.

// The newest image, after a change of mirrors, brokers or mirrored partitions. Borrowed for the call. NULL
// ends all tasks.
void mirror_sync_apply(struct list *tasks, struct broker_loop *home, const struct image *image);
// Fills in what only this broker knows of the mirror that out->name names.
void mirror_sync_describe(struct list *tasks, mirror_report *out, struct arena *arena);

#endif
