// SPDX-License-Identifier: Apache-2.0
// Defers a request until the logs it needs are loaded, so that a data loop never reads a log from disk.
//
// After a clean stop a log is loaded on first use. A handler names its partitions before it changes anything
// and returns if preload_defer says so. The logs are loaded on the pool and the handler runs again from the
// start. Later requests of the connection wait, which keeps them in order.
#ifndef KRAFT_SERVER_PRELOAD_H
#define KRAFT_SERVER_PRELOAD_H

#include "core/server/partition/partition.h"
#include "core/server/request/request.h"

struct preload {
    struct request *rq;         // set by the handler
    struct preload_item *first; // logs to load; starts as NULL
};

void preload_add(struct preload *l, struct partition *p); // NULL and loaded partitions are ignored
void preload_add_named(struct preload *l, struct slice topic, partition_id index);
// True: the request was deferred and the handler must return. A request is deferred at most once.
bool preload_defer(struct preload *l);

#endif
