// SPDX-License-Identifier: Apache-2.0
// How much of each quota has been used on this node, and the throttle times that follow.
//
// Rates are measured as in Kafka, over a ring of time windows; mutations use a token bucket. Any thread may
// call.
#ifndef KRAFT_SECURITY_QUOTA_USAGE_H
#define KRAFT_SECURITY_QUOTA_USAGE_H

#include "core/base/arena.h"
#include "core/base/types.h"
#include "core/security/mutation_budget.h"
#include "core/security/quota.h"

struct quota_ledger; // all usages of a broker or a controller
struct quota_usage;  // the usage of the clients that share one quota

struct quota_ledger *quota_ledger_create(int32_t windows, int32_t window_seconds);
void quota_ledger_free(struct quota_ledger *ledger); // accepts NULL

// Finds or creates the usage and sets its limit; NULL for an unlimited quota. A released usage is kept
// (within a bound on memory), so that reconnecting does not reset it.
struct quota_usage *quota_usage_acquire(struct quota_ledger *ledger, const struct quota *quota);
void quota_usage_release(struct quota_usage *u); // accepts NULL

// Adds `amount` (negative: takes it back) and returns the throttle time in milliseconds.
int32_t quota_usage_record(struct quota_usage *u, double amount, mono_us now);
// The largest amount that an idle client can use without being throttled.
double quota_usage_burst(struct quota_usage *u);
// Refills the token bucket, takes `amount` (negative: returns it) and returns the tokens left.
double quota_usage_take_tokens(struct quota_usage *u, double amount, mono_us now);
// Notes that a client is told to pause because of this quota.
void quota_usage_note_throttle(struct quota_usage *u, int32_t ms, mono_us now);

// A usage over the last windows.
struct quota_figures {
    struct slice user, client_id; // as in struct quota
    double rate;                  // per second, in the unit of the limit; 0 for mutations
    double throttle_ms;           // mean of the pauses, or the one that still lasts; 0: none
};
// The usages of one kind that a connection holds or that were used lately, in the arena. Accepts NULL.
struct quota_figures *quota_ledger_figures(struct quota_ledger *ledger, enum quota_kind kind, mono_us now,
                                           struct arena *arena, size_t *count);

#endif
