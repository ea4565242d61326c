// SPDX-License-Identifier: Apache-2.0
// The console's schema registry. Schemas are loaded on a pool of their own, and no page waits for it.
#ifndef KRAFT_CONSOLE_SCHEMAS_H
#define KRAFT_CONSOLE_SCHEMAS_H

#include "core/base/list.h"
#include "core/decode/registry.h"
#include "core/monitor/monitor.h"

struct schemas;

struct schemas_waiter {
    struct list_node link;
    void (*loaded)(struct schemas_waiter *w);
};

// *out is NULL if no registry is configured; the other functions accept that. ERR_INVALID.
int schemas_create(const struct monitor_opts *opts, struct schemas **out, struct errmsg *msg);
struct registry *schemas_registry(struct schemas *s);
void schemas_load_wanted(struct schemas *s, struct node_loop *loop); // on the monitor's loop
// The same, after ERR_AGAIN. Calls back once what is wanted has been tried, or in schemas_stop.
void schemas_await(struct schemas *s, struct node_loop *loop, struct schemas_waiter *w);
void schemas_stop(struct schemas *s); // on the monitor's loop
void schemas_free(struct schemas *s);

#endif
