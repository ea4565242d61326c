// SPDX-License-Identifier: Apache-2.0
// The console's schema registry. Schemas are loaded on a pool of their own, and no request waits for it.
#ifndef KRAFT_MONITOR_SCHEMAS_H
#define KRAFT_MONITOR_SCHEMAS_H

#include "core/decode/registry.h"
#include "core/monitor/monitor.h"

struct schemas;

// *out is NULL if no registry is configured; the other functions accept that. ERR_INVALID.
int schemas_create(const struct monitor_opts *opts, struct schemas **out, struct errmsg *msg);
struct registry *schemas_registry(struct schemas *s);
void schemas_load_wanted(struct schemas *s, struct node_loop *loop); // on the monitor's loop
void schemas_stop(struct schemas *s);                                // the same
void schemas_free(struct schemas *s);

#endif
