// SPDX-License-Identifier: Apache-2.0
// What an object store has done since it was opened, for metrics and status reports.
#ifndef KRAFT_STORAGE_STORE_STATS_H
#define KRAFT_STORAGE_STORE_STATS_H

#include "storage/store/store.h"

#define STORE_FAILING_MS 120000 // an error counts as current for this long, unless a like call succeeds

enum store_operation { STORE_PUT, STORE_GET, STORE_LIST, STORE_DELETE, STORE_OPERATIONS };

struct store_counters {
    uint64_t calls;   // that have ended, except canceled ones
    uint64_t errors;  // of those; a missing object is not an error
    uint64_t retries; // requests that were repeated within a call
    uint64_t bytes;   // of successful calls
    uint64_t time_us; // spent in the calls
};

struct store_stats {
    struct store_counters operations[STORE_OPERATIONS];
    struct errmsg last_error;  // empty: none yet
    int64_t last_error_age_ms; // -1: none yet
    bool failing;              // see STORE_FAILING_MS
};

const char *store_operation_name(enum store_operation operation);       // "put", "get", "list", "delete"
void store_read_stats(struct object_store *s, struct store_stats *out); // any thread; never blocks

#endif
