// SPDX-License-Identifier: Apache-2.0
// What the write side of tiered storage reports to metrics, kraft-admin and the console.
#ifndef KRAFT_SERVER_TIER_FIGURES_H
#define KRAFT_SERVER_TIER_FIGURES_H

#include "core/base/err.h"
#include "core/base/types.h"

struct broker;
struct partition;

enum tier_status {
    TIER_OFF,      // not tiered
    TIER_ON,       // closed segments are uploaded
    TIER_FROZEN,   // the remote records stay readable, and nothing more is uploaded
    TIER_NO_STORE, // remote.storage.enable is set, but this broker has no store
};

// The pending figures and the error are the leader's, as of its last look; they are zero on followers.
struct tier_figures {
    enum tier_status status;
    log_offset remote_start;  // -1 without objects
    log_offset remote_end;    // next offset to upload; -1 without objects
    int64_t remote_bytes;     // of the batches
    int64_t remote_objects;   // remote segments
    int64_t pending_bytes;    // in closed segments, and not uploaded
    int64_t pending_segments; // of them
    int64_t lag_ms;           // for how long the oldest of them has been due for upload; 0 none is due
    int64_t missing_segments; // that the store has lost
    char error[ERRMSG_BYTES]; // why the last attempt failed; empty after a success
};
// Any thread, without the partition's lock. Touches neither the disk nor the store.
void tier_figures_of(struct broker *b, struct partition *p, struct tier_figures *out);

// The newest error among the deleted tiers whose objects cannot be removed at present, which no partition
// reports. False if there is none. Any thread.
bool tier_removal_error_of(struct broker *b, struct errmsg *error, int64_t *age_ms);

// Since the start of the broker.
struct tier_counters {
    uint64_t copied_bytes;    // committed
    uint64_t copied_segments; // committed
    uint64_t copy_errors;     // failed uploads and commits
    uint64_t deleted_objects; // of any kind, orphans included
    uint64_t orphans;         // objects that a sweep found unused
    uint64_t delete_errors;   // failed deletions and sweeps
    uint64_t delete_backlog;  // now: objects that wait for their deletion, and deleted heads
};
void tier_counters_of(struct broker *b, struct tier_counters *out); // any thread

#endif
