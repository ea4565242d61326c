// SPDX-License-Identifier: Apache-2.0
// Collects the facts of the history (core/recovery/undo/entries.h) from the active controller and all
// brokers.
#ifndef KRAFT_CONSOLE_UNDO_ENTRIES_QUERY_H
#define KRAFT_CONSOLE_UNDO_ENTRIES_QUERY_H

#include "core/monitor/monitor_priv.h"
#include "core/recovery/undo/entries.h"

// Set the first two, and zero the rest.
struct entries_query {
    struct arena *arena; // holds the requests and the facts
    void (*done)(struct entries_query *q);
    struct entry_facts facts;
    const char *failure; // why the controller's part is missing; NULL if it is not
    bool is_denied;      // the client may not describe the cluster, so only some stored events are there
    unsigned outstanding;
};

// `done` may run before this returns.
void entries_query_send(struct entries_query *q, struct monitor *m, struct broker_client *client);

route_handler entries_serve; // tables_entries.c

#endif
