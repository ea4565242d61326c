// SPDX-License-Identifier: Apache-2.0
// Counts of what happened to the records of share partitions.
#ifndef KRAFT_SHARE_COUNTERS_H
#define KRAFT_SHARE_COUNTERS_H

#include <stdint.h>

// In records. An acknowledgement counts once it is stored.
struct share_counters {
    int64_t delivered;     // redeliveries included
    int64_t redelivered;   // with a delivery count above 1
    int64_t accepted;      // by a member
    int64_t released;      // by a member, or because its session ended
    int64_t rejected;      // by a member
    int64_t renewed;       // by a member
    int64_t expired;       // the lock ran out
    int64_t exhausted;     // released or expired at the delivery limit
    int64_t dead_lettered; // written to the dead-letter topic
};

static inline void share_counters_add(struct share_counters *to, const struct share_counters *more)
{
    to->delivered += more->delivered;
    to->redelivered += more->redelivered;
    to->accepted += more->accepted;
    to->released += more->released;
    to->rejected += more->rejected;
    to->renewed += more->renewed;
    to->expired += more->expired;
    to->exhausted += more->exhausted;
    to->dead_lettered += more->dead_lettered;
}

#endif
