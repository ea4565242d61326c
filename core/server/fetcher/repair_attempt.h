// SPDX-License-Identifier: Apache-2.0
// One attempt to repair a replica: goes through its damaged ranges and tries the other replicas for each.
//
// It has no connection. Each step takes the last response and says what to do next; repair.c does that. All
// functions block and take the partition's locks.
#ifndef KRAFT_SERVER_REPAIR_ATTEMPT_H
#define KRAFT_SERVER_REPAIR_ATTEMPT_H

#include "core/base/logline.h"
#include "core/replica_rules/follower.h"
#include "core/replica_rules/repair_rules.h"
#include "core/server/partition/partition.h"

// What one attempt leaves for the next. Zero at first.
struct repair_history {
    unsigned failures;        // attempts in a row that left damage behind
    mono_us hand_over_after;  // the leadership is not handed over again before this
    log_offset surveyed;      // the leader's log has been read and found intact below this
    leader_epoch surveyed_in; // the epoch of that leader
    mono_us wait_until;       // a source that is not ready is no error before this; 0 if none is awaited
    struct log_limit errors;  // of the line that says that there is no good copy
};

enum repair_command_kind {
    REPAIR_FETCH, // fetch from `source`, then take the next step
    REPAIR_CUT,   // have the fetcher for leader `source` carry out `cut`; the attempt has ended
    REPAIR_WAIT,  // the attempt has ended, and damage remains
    REPAIR_DONE,  // the log is intact or gone
};

struct repair_command {
    enum repair_command_kind kind; // says which fields below are set
    broker_id source;              // another replica
    leader_epoch epoch;            // the leader epoch that `source` must be in; -1 any
    log_offset offset;             // FETCH: the fetch offset
    leader_epoch last_epoch;       // FETCH: an epoch that the source must have; -1 none
    int32_t max_bytes;             // FETCH: the first batch may exceed it
    bool unverified;               // FETCH: the source's own damaged range is wanted too, as it is
    struct follower_action cut;    // CUT: FOLLOWER_TRUNCATE or FOLLOWER_RESTART
};

// Both arguments must outlive the attempt. Does not block.
struct repair_attempt *repair_attempt_new(struct partition *p, struct repair_history *history);
// `response` answers the last REPAIR_FETCH. It is NULL in the first step and if the source was unreachable.
struct repair_command repair_attempt_step(struct repair_attempt *a, const struct repair_response *response);
void repair_attempt_free(struct repair_attempt *a); // blocks only if the attempt has not ended

#endif
